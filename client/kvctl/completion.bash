# shellcheck shell=bash
# bash completion for kvctl. kvctl lists and quotes the words (complete.h).
_kvctl() {
    local kind
    mapfile -t COMPREPLY < <("${1/#\~\//$HOME/}" __complete bash "${COMP_LINE:0:COMP_POINT}" "$2" 2>/dev/null)
    [ ${#COMPREPLY[@]} -gt 0 ] || return 0
    kind=${COMPREPLY[-1]}
    unset 'COMPREPLY[-1]'
    case $kind in
    files) compopt -o default ;;
    directories) compopt -o dirnames ;;
    programs) compopt -o filenames; mapfile -t COMPREPLY < <(compgen -c -- "$2") ;;
    *) [[ ${COMPREPLY[0]-} != *[/:] ]] || compopt -o nospace ;;
    esac
}
complete -F _kvctl kvctl
