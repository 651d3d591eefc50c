"""Commands for leases, the cluster, users, roles and quotas. Reports are messages of kv.proto."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Literal

from .. import kv_pb2 as pb
from ..decoding import Returns, S
from ..values import Bytes, Duration, KeyRange, to_bytes, to_ms, to_range
from .base import LeaseId, Op, Pages, at_most_one, command, counted, done, paged, to_lease_id


def right(
    keys: Bytes | KeyRange, *, read: bool = False, write: bool = False, topics: bool = False
) -> pb.Grant:
    """Names a right to keys, or with `topics` to the topics of these names."""
    return pb.Grant(range=to_range(keys), topics=topics, read=read, write=write)


def _change(grant: Iterable[pb.Grant], revoke: Iterable[pb.Grant], clear: bool) -> pb.GrantChange:
    return pb.GrantChange(clear_keys=clear, clear_topics=clear, revoke=revoke, grant=grant)


def _names(names: str | Iterable[str]) -> list[str]:
    return [names] if isinstance(names, str) else list(names)


class LeaseCommands(Returns[S]):
    """Leases by hand. The method `lease` of a client also keeps one alive."""

    @command
    def lease_grant(self, ttl: Duration, *, id: int = 0) -> Op[int]:
        """Creates a lease, and returns its id."""
        request = pb.Request(lease_grant=pb.LeaseGrant(lease_id=id, ttl_ms=to_ms(ttl)))
        return Op(request, lambda reply: reply.lease_grant.lease_id)

    @command
    def lease_revoke(self, lease: LeaseId) -> Op[int]:
        """Ends a lease, and counts the keys that end with it. Raises NotFound."""
        return counted(pb.Request(lease_revoke=pb.LeaseRevoke(lease_id=to_lease_id(lease))))

    @command
    def lease_keep_alive(self, lease: LeaseId) -> Op[None]:
        """Renews a lease once. Raises NotFound."""
        return done(pb.Request(lease_keep_alive=pb.LeaseKeepAlive(lease_ids=[to_lease_id(lease)])))

    @command
    def lease_info(self, lease: LeaseId) -> Op[pb.LeaseInfoResult | None]:
        """Returns the TTL, remaining time and number of keys of a lease, or None."""
        request = pb.Request(lease_info=pb.LeaseInfo(lease_id=to_lease_id(lease)))
        return Op(request, lambda reply: reply.lease_info, {pb.NOT_FOUND: None})

    @paged
    def lease_keys(self, lease: LeaseId, *, limit: int | None = None) -> Pages[S]:
        """Iterates over the keys of a lease."""

        def advance(read: pb.LeaseInfo, result: pb.LeaseInfoResult) -> None:
            read.cursor = result.keys[-1]

        request = pb.Request(lease_info=pb.LeaseInfo(lease_id=to_lease_id(lease), with_keys=True))
        return Pages(request, lambda result: self._all(result.keys), advance, limit)

    @paged
    def lease_list(self, *, limit: int | None = None) -> Pages[int]:
        """Iterates over the ids of the leases."""

        def advance(read: pb.LeaseList, result: pb.LeaseListResult) -> None:
            read.after_id = result.last_id

        return Pages(pb.Request(lease_list=pb.LeaseList()), lambda r: r.lease_ids, advance, limit)


class ClusterCommands:
    @command
    def call(self, request: pb.Request) -> Op[pb.Reply]:
        """Sends a request of kv.proto that has one reply, with the usual retries."""
        name = request.WhichOneof("command")
        if name in ("watch", "subscribe", "backup", "backup_resume") or request.range.stream:
            raise ValueError(f"this {name} is answered by a stream, and call() takes one reply")
        # Not CopyFrom: the request's class may come from the program's own copy of kv.proto.
        copy = pb.Request.FromString(request.SerializeToString())
        return Op(copy, lambda reply: reply)

    @command
    def status(self) -> Op[pb.StatusResult]:
        """Returns the status of the node in use."""
        return Op(pb.Request(status=pb.Status()), lambda reply: reply.status)

    @command
    def compact(self, revision: int) -> Op[int]:
        """Deletes the history before a revision, and returns the oldest readable revision."""
        request = pb.Request(compact=pb.Compact(revision=revision))
        return Op(request, lambda reply: reply.compact.oldest_revision)

    @command
    def config_list(self) -> Op[list[pb.ConfigEntry]]:
        """Returns the replicated settings."""
        return Op(pb.Request(config_list=pb.ConfigList()), lambda r: list(r.config_list.entries))

    @command
    def config_get(self, name: str) -> Op[int]:
        """Returns the value of a setting."""
        request = pb.Request(config_get=pb.ConfigGet(name=name))
        return Op(request, lambda reply: reply.config_get.entry.value)

    @command
    def config_set(self, name: str, value: int) -> Op[int]:
        """Changes a setting, and returns its previous value."""
        request = pb.Request(config_set=pb.ConfigSet(name=name, value=value))
        return Op(request, lambda reply: reply.config_set.previous)

    @command
    def member_list(self) -> Op[list[pb.Member]]:
        """Returns the members of the cluster."""
        return Op(pb.Request(member_list=pb.MemberList()), lambda r: list(r.member_list.members))

    @command
    def member_remove(self, node_id: int, *, yes: bool = False) -> Op[None]:
        """Removes a member. `yes` allows it even if the cluster could then lose no other node."""
        return done(pb.Request(member_remove=pb.MemberRemove(node_id=node_id, yes=yes)))

    @command
    def member_promote(self, node_id: int, *, yes: bool = False) -> Op[None]:
        """Makes a standby a voter."""
        return done(pb.Request(member_promote=pb.MemberPromote(node_id=node_id, yes=yes)))

    @command
    def member_update(self, node_id: int, peer_address: str) -> Op[None]:
        """Changes the address at which the other nodes reach a member."""
        update = pb.MemberUpdate(node_id=node_id, peer_address=peer_address)
        return done(pb.Request(member_update=update))

    @command
    def leader_transfer(self, node_id: int = 0) -> Op[None]:
        """Asks the leader to hand over: to this node, or to one of its choice."""
        return done(pb.Request(leader_transfer=pb.LeaderTransfer(node_id=node_id)))

    @command
    def cluster_upgrade(self) -> Op[int]:
        """Activates the newest machine version that all members know, and returns it."""
        request = pb.Request(cluster_upgrade=pb.ClusterUpgrade())
        return Op(request, lambda reply: reply.cluster_upgrade.machine_version)

    @command
    def upgrade_without(self, *node_ids: int) -> Op[int]:
        """Upgrades as cluster_upgrade does, without regard to these lost members."""
        request = pb.Request(upgrade_without=pb.UpgradeWithout(node_ids=node_ids))
        return Op(request, lambda reply: reply.upgrade_without.machine_version)

    @command
    def snapshot_now(self) -> Op[pb.SnapshotNowResult]:
        """Makes the node in use write a snapshot."""
        return Op(pb.Request(snapshot_now=pb.SnapshotNow()), lambda reply: reply.snapshot_now)


class UserCommands:
    @command
    def who_am_i(self) -> Op[pb.WhoAmIResult]:
        """Returns the client's user and roles."""
        return Op(pb.Request(who_am_i=pb.WhoAmI()), lambda reply: reply.who_am_i)

    @command
    def auth_set(self, mode: Literal["off", "trial", "on"]) -> Op[None]:
        """Turns the checks of rights off or on. "trial" only counts what would be refused."""
        return done(pb.Request(auth_set=pb.AuthSet(mode=f"AUTH_{mode.upper()}")))

    @command
    def auth_report(self, *, reset: bool = False) -> Op[pb.AuthReportResult]:
        """Returns what the node in use would have refused in the mode "trial"."""
        return Op(pb.Request(auth_report=pb.AuthReport(reset=reset)), lambda r: r.auth_report)

    @command
    def usage_report(self) -> Op[pb.UsageReportResult]:
        """Returns the requests of the busiest users and prefixes at the node in use."""
        return Op(pb.Request(usage_report=pb.UsageReport()), lambda reply: reply.usage_report)

    @command
    def user_set(
        self,
        name: str,
        *,
        password: Bytes | None = None,
        no_password: bool = False,
        add_password: Bytes | None = None,
        remove_password: Bytes | None = None,
        add_access_key: tuple[str, str] | None = None,
        remove_access_key: str | None = None,
        enabled: bool | None = None,
        by_certificate: bool | None = None,
        add_roles: str | Iterable[str] = (),
        remove_roles: str | Iterable[str] = (),
        clear_roles: bool = False,
        grant: Iterable[pb.Grant] = (),
        revoke: Iterable[pb.Grant] = (),
        clear_grants: bool = False,
        requests_per_s: int | None = None,
        bytes_per_s: int | None = None,
        leases: int | None = None,
        watches: int | None = None,
        work: int | None = None,
        work_per_s: int | None = None,
        redis_rules: str | None = None,
        logout: bool = False,
        if_absent: bool = False,
        if_present: bool = False,
    ) -> Op[None]:
        """Creates or changes a user. What is not named stays. kvd.right(...) makes grants.

        A user has at most two passwords, and two stored access keys. `password` replaces all
        passwords. `add_access_key` is an id and its secret, and `remove_access_key` an id.
        """
        at_most_one(password=password, no_password=no_password)
        grants = _change(grant, revoke, clear_grants)
        change = pb.UserSet(
            name=name,
            if_absent=if_absent,
            if_present=if_present,
            no_password=no_password or None,
            password=None if password is None else to_bytes(password),
            enabled=enabled,
            by_certificate=by_certificate,
            clear_roles=clear_roles,
            remove_roles=_names(remove_roles),
            add_roles=_names(add_roles),
            grants=grants if grants.ByteSize() else None,
            requests_per_s=requests_per_s,
            bytes_per_s=bytes_per_s,
            leases=leases,
            watches=watches,
            work=work,
            work_per_s=work_per_s,
            redis_rules=redis_rules,
            logout=logout,
        )
        if add_password is not None:
            change.add_passwords.add(plain=to_bytes(add_password))
        if remove_password is not None:
            change.remove_passwords.add(plain=to_bytes(remove_password))
        if add_access_key is not None:
            key_id, secret = add_access_key
            change.add_access_keys.add(id=key_id, secret=secret)
        if remove_access_key is not None:
            change.remove_access_keys.append(remove_access_key)
        return done(pb.Request(user_set=change))

    @command
    def user_delete(self, name: str) -> Op[None]:
        """Deletes a user. Raises NotFound."""
        return done(pb.Request(user_delete=pb.UserDelete(name=name)))

    @paged
    def user_list(self, name: str = "") -> Pages[pb.User]:
        """Iterates over the users, or only the one with this name."""

        def advance(read: pb.UserList, result: pb.UserListResult) -> None:
            read.cursor = result.users[-1].name

        return Pages(pb.Request(user_list=pb.UserList(name=name)), lambda r: r.users, advance)

    @command
    def role_set(
        self,
        name: str,
        *,
        grant: Iterable[pb.Grant] = (),
        revoke: Iterable[pb.Grant] = (),
        clear_grants: bool = False,
        operate: bool | None = None,
        audit: bool | None = None,
        if_absent: bool = False,
        if_present: bool = False,
    ) -> Op[None]:
        """Creates or changes a role. What is not named stays. kvd.right(...) makes grants."""
        change = pb.RoleSet(
            name=name,
            if_absent=if_absent,
            if_present=if_present,
            grants=_change(grant, revoke, clear_grants),
            operate=operate,
            audit=audit,
        )
        return done(pb.Request(role_set=change))

    @command
    def role_delete(self, name: str) -> Op[None]:
        """Deletes a role, and takes it from its users. Raises NotFound."""
        return done(pb.Request(role_delete=pb.RoleDelete(name=name)))

    @paged
    def role_list(self, name: str = "") -> Pages[pb.Role]:
        """Iterates over the roles, or only the one with this name."""

        def advance(read: pb.RoleList, result: pb.RoleListResult) -> None:
            read.cursor = result.roles[-1].name

        return Pages(pb.Request(role_list=pb.RoleList(name=name)), lambda r: r.roles, advance)

    @command
    def quota_set(
        self,
        prefix: Bytes,
        *,
        keys: int = 0,
        bytes: int = 0,
        leased_keys: int = 0,
        requests_per_s: int = 0,
    ) -> Op[None]:
        """Creates or replaces the quota of a prefix. 0 is no limit."""
        quota = pb.Quota(
            prefix=to_bytes(prefix),
            keys=keys,
            bytes=bytes,
            leased_keys=leased_keys,
            requests_per_s=requests_per_s,
        )
        return done(pb.Request(quota_set=pb.QuotaSet(quota=quota)))

    @command
    def quota_delete(self, prefix: Bytes) -> Op[None]:
        """Deletes the quota of a prefix. Raises NotFound."""
        quota = pb.Quota(prefix=to_bytes(prefix))
        return done(pb.Request(quota_set=pb.QuotaSet(quota=quota, remove=True)))

    @paged
    def quota_list(self) -> Pages[pb.QuotaUse]:
        """Iterates over the quotas with their use."""

        def advance(read: pb.QuotaList, result: pb.QuotaListResult) -> None:
            setattr(read, "from", result.quotas[-1].quota.prefix + b"\0")

        return Pages(pb.Request(quota_list=pb.QuotaList()), lambda r: r.quotas, advance)

    @command
    def protect(self, prefix: Bytes) -> Op[None]:
        """Keeps the keys of a prefix from flushes and eviction."""
        return done(pb.Request(protect=pb.Protect(prefix=to_bytes(prefix))))

    @command
    def unprotect(self, prefix: Bytes) -> Op[None]:
        """Ends the protection of exactly this prefix. Raises NotFound."""
        return done(pb.Request(protect=pb.Protect(prefix=to_bytes(prefix), remove=True)))

    @command
    def protect_list(self) -> Op[list[bytes]]:
        """Returns the protected prefixes."""
        request = pb.Request(protect_list=pb.ProtectList())
        return Op(request, lambda reply: list(reply.protect_list.elements))


class AdminCommands(LeaseCommands[S], ClusterCommands, UserCommands):
    """The commands that no transaction may contain."""
