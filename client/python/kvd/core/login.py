"""Logins: which secret a connection presents, and what follows a refusal.

A password costs the node a hash, and a wrong one a second. So a token goes first, one password is
in progress at a time, and a refused password is not sent again for a while.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from .. import kv_pb2 as pb
from ..errors import Error, Retry, retry_of, text_of
from . import limits
from .call import NEVER, Call
from .link import HELLO, Link, LinkLogin, State

if TYPE_CHECKING:
    from .session import Options, Session

PROTOCOL_VERSION = 1


@dataclass
class Secret:
    serial: int
    value: bytes = field(repr=False)
    is_refused: bool = False  # of a new password: the old one is tried next


def _is(secret: Secret | None, serial: int) -> bool:
    return secret is not None and secret.serial == serial


class Credentials:
    def __init__(self, session: Session, options: Options) -> None:
        self.session = session
        self.user = options.user
        self.client_name = options.name
        self.has_certificate = options.has_certificate
        self.serial = 0  # the last one drawn; orders secrets and logins
        self.password = self._secret(options.password) if options.user else None
        # Of a change that may have been done, or the program's.
        self.new_password: Secret | None = None
        self.changes = 0  # requests with such a change in progress
        self.read_password = options.read_password
        self.token = self._secret(options.token) if options.token else None
        self.token_renew_at = NEVER
        self.token_expires_at = NEVER
        self.refusals = 0
        self.barred_until = 0  # no password is sent before, and no certificate again
        self.why = ""  # the password was refused

    def _secret(self, value: bytes) -> Secret:
        self.serial += 1
        return Secret(self.serial, value)

    def _read_password(self) -> Secret | None:
        """Asks the program for its password. Returns it if it is new.

        After a refusal of that one the former password has its turn first, so that the tries end.
        """
        new = self.new_password
        if not self.read_password or not self.password or self.changes or (new and new.is_refused):
            return None
        given = self.read_password()
        if not given or given == self.password.value:
            return None
        if not new or new.value != given:
            self.new_password = self._secret(given)
        return self.new_password

    def _choose(self, link: Link | None = None) -> Secret | None:
        if self.session.now >= self.token_expires_at:
            self.token = None
        is_shared = link and (link.is_shared or self.session.binding.is_leaderless)
        if self.token and not (is_shared and self.user):
            return self.token
        if self.session.now < self.barred_until:
            return None
        if self.new_password and not self.new_password.is_refused:
            return self.new_password
        return self.password

    def is_barred(self) -> bool:
        """Tells whether the password was refused a moment ago."""
        return bool(self.user) and self._choose() is None

    def need_password(self) -> bool:
        """Tells whether another connection would have to log in with the password."""
        return bool(self.user) and (not self.token or self.session.now >= self.token_expires_at)

    def _bar(self) -> None:
        if self.new_password:
            self.new_password.is_refused = False
        self.refusals += 1
        self.barred_until = self.session.now + self.session.backoff(
            self.refusals, limits.BARRED_MIN_MS, limits.BARRED_MAX_MS
        )

    # Answers to logins

    def _keep_token(self, result: pb.LoginResult) -> None:
        if result.token and self.user and result.user == self.user:
            ttl = min(result.token_ttl_ms, limits.TOKEN_TTL_MS)
            self.token = self._secret(result.token)
            self.token_expires_at = self.session.now + ttl
            self.token_renew_at = self.session.now + ttl // 2

    def accepted(self, link: Link, result: pb.LoginResult) -> None:
        if _is(self.new_password, link.login.presented):
            self.password, self.new_password = self.new_password, None
        if _is(self.password, link.login.presented):
            self.refusals = 0
            if self.new_password and self.changes:
                self.new_password.is_refused = False
            else:
                self.new_password = None
        self._keep_token(result)
        self.serial += 1
        link.login = LinkLogin(self.serial)

    def refused(self, link: Link, reason: str) -> bool:
        """Notes that the secret in progress was refused. True: another one is worth a try."""
        presented, new = link.login.presented, self.new_password
        if not self.user or not presented:
            return False
        if _is(self.token, presented):
            self.token = None
        elif new and new.serial == presented:
            new.is_refused = True
        elif _is(self.password, presented) and (
            new.is_refused if new else not self._read_password()
        ):
            self.why = f"the login of user {self.user} at {link.address} was {reason}"
            self._bar()
            return False
        return True

    def on_reply(self, link: Link, reply: pb.Reply) -> None:
        """Takes the reply to the connection's Login."""
        login = link.login
        login.wire_id = 0
        if not login.is_needed:
            self._keep_token(reply.login)
            return
        if reply.code == pb.OK:
            link.error = ""
            self.accepted(link, reply.login)
            return
        reason = f"refused: {text_of(reply)}"
        link.error = f"the login was {reason}"
        if retry_of(reply.code) is Retry.NEVER:
            self.refused(link, reason)
        else:
            login.failures += 1
            login.retry_at = self.session.now + self.session.backoff(
                login.failures, limits.RECONNECT_MIN_MS, limits.RECONNECT_MAX_MS
            )
        login.presented, login.is_slow = 0, False

    def log_in_again(self, link: Link, call: Call) -> bool:
        """Notes an UNAUTHENTICATED. True: the call is worth another try, after a login."""
        by_certificate = self.has_certificate and self.session.now >= self.barred_until
        if call.name == "login" or not (self.user or by_certificate):
            return False
        # Answers to requests of a former login say nothing about the present one.
        if call.login_serial == link.login.serial and not link.login.is_needed:
            link.login = LinkLogin(link.login.serial, is_needed=True)
            if self.token and self.token.serial < link.login.serial:
                self.token = None
        call.refused_serial = call.refused_serial or self.serial
        if call.login_serial <= call.refused_serial:
            return True
        if not self.user:
            link.login.is_needed = False
            self._bar()
        return False

    # The user's own password

    def on_send(self, call: Call) -> None:
        # The change may end the login before its answer arrives, or without one.
        if call.new_password and not call.is_changing:
            call.is_changing = True
            self.changes += 1
            self.new_password = self._secret(call.new_password)

    def on_end(self, call: Call, outcome: pb.Reply | Error) -> None:
        if not call.is_changing:
            return
        self.changes -= 1
        if outcome.code == pb.OK and self.password and self.password.value != call.new_password:
            self.password = self._secret(call.new_password)
            self.token, self.barred_until = None, 0
            for link in self.session.router.links:
                if link.state is State.READY and not link.login.is_needed:
                    link.login = LinkLogin(link.login.serial, is_needed=True)
        is_known = retry_of(outcome.code) is not Retry.UNKNOWN
        if is_known and self.new_password and self.new_password.value == call.new_password:
            self.new_password = None

    # Sending

    def _waits_for_another(self, secret: Secret) -> bool:
        """Tells whether a password must wait for another one's answer, which may bring a token."""
        return secret is not self.token and any(
            link.login.is_slow and not self.session.is_due(link.overtake_at)
            for link in self.session.router.links
        )

    def _message(self, secret: Secret) -> pb.Login:
        if secret is self.token:
            return pb.Login(token=secret.value)
        return pb.Login(user=self.user, password=secret.value)

    def _present(self, link: Link, secret: Secret) -> pb.Login:
        if secret is not self.token:
            secret = self._read_password() or secret
        link.login.presented, link.login.is_slow = secret.serial, secret is not self.token
        link.since = self.session.now
        self.session.wake(link.overtake_at)
        return self._message(secret)

    def _send_login(self, link: Link, login: pb.Login) -> None:
        link.login.wire_id = self.session.new_id()
        link.ask(
            pb.Request(id=link.login.wire_id, deadline_ms=limits.LOGIN_TIMEOUT_MS, login=login)
        )

    def greet(self) -> None:
        """Sends the hellos that are due."""
        for link in self.session.router.links:
            if link.state is not State.GREETING or not link.login.is_needed:
                continue
            secret = self._choose(link)
            if self.user and not secret:
                self.session.router.lose(link, "the password was refused")
            elif not (secret and self._waits_for_another(secret)):
                link.login.is_needed = False
                hello = pb.Hello(
                    protocol_version=PROTOCOL_VERSION,
                    client_name=self.client_name,
                    login=self._present(link, secret) if secret else None,
                    routes=True,
                )
                link.write(HELLO, hello.SerializeToString())

    def pump(self, link: Link) -> None:
        """Logs the connection in again, or renews the token. Called while requests wait."""
        session = self.session
        if link.login.wire_id:
            return
        if not link.login.is_needed:
            is_old = self.token and session.now >= self.token_renew_at
            if is_old and self.password and not self.changes:
                self.token_renew_at = NEVER
                self._send_login(link, self._message(self._read_password() or self.password))
        elif not self.user:
            # A certificate logs in with the handshake alone, so it takes a new connection.
            if all(call.waits or call.endless for call in link.sent):
                session.router.reconnect(link, "its login has ended")
        elif session.is_due(link.login.retry_at):
            secret = self._choose()
            if secret and not self._waits_for_another(secret):
                self._send_login(link, self._present(link, secret))

    def on_timer(self, link: Link) -> bool:
        """Watches the connection's Login. True: its silence says nothing yet, or it is lost."""
        if not link.login.is_needed or not link.login.wire_id:
            return False
        if self.session.is_due(link.since + limits.LOGIN_TIMEOUT_MS):
            self.session.router.lose(link, "no answer to the login")
            return True
        if not self.session.is_due(link.since + limits.LOGIN_MS):
            return True
        link.stalled = True
        return False
