# Installs the service and the man pages. This directory is the last one, so that the hints end the output.
if(KV_PROGRAMS)
    kv_install_template(kvd.service.in lib/systemd/system kvd)
    kv_install_template(kvd-backup.service.in lib/systemd/system kvd)
    kv_install_template(kvd-shard-controller.service.in lib/systemd/system kvd)
    kv_install_template(kvd-standby.service.in lib/systemd/system kvd)
    install(FILES kvd-backup.timer DESTINATION lib/systemd/system)
    install(FILES kvd.sysusers DESTINATION lib/sysusers.d RENAME kvd.conf)
    install(PROGRAMS kvd-backup kvd-offsite DESTINATION ${CMAKE_INSTALL_LIBEXECDIR})
    # Debian's etcd-server has the name etcd.
    install(PROGRAMS etcd TYPE BIN RENAME kvd-etcd)
    install(FILES kvd.yaml backup.conf prometheus/kvd.rules.yml grafana/kvd.json
            DESTINATION ${CMAKE_INSTALL_DATADIR}/doc/kvd/examples)
    install(FILES ../docs/man/kvctl.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)
    install(FILES ../docs/man/kvd.yaml.5 DESTINATION ${CMAKE_INSTALL_MANDIR}/man5)
    install(FILES ../docs/man/kvd.8 ../docs/man/kvd-etcd.8 DESTINATION ${CMAKE_INSTALL_MANDIR}/man8)

    # Only portable/pack installs this component.
    add_library(kvhost MODULE portable/host.c)
    target_link_libraries(kvhost PRIVATE kv_flags PkgConfig::OPENSSL ${CMAKE_DL_LIBS})
    install(TARGETS kvhost DESTINATION lib/kvd COMPONENT portable EXCLUDE_FROM_ALL)
    if(TARGET pytest_programs)
        add_dependencies(pytest_programs kvhost)
    endif()
endif()
kv_install_call("kv_print_prefix_hints()" kvd)
