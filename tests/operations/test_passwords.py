"""A password is rotated, and later the connections that were made with the old one end."""

import os
import signal

import notes
from ring import SUPERUSER
from twins import WrongRead


def test_the_applications_password_is_rotated(begin) -> None:
    it = begin()
    with it.twins.event("the password was rotated"):
        it.connect_beside(it.twins.proxied, SUPERUSER).execute(
            f"ALTER ROLE {it.login.username} WITH PASSWORD = 'second'"
        )
        it.login.password = "second"  # Both drivers use it for their next connection.
        for ring in (it.source, it.target):
            ring.wait_for_login(it.login)
        it.twins.go_on()
    with it.twins.event("the connections ended"):
        it.source.end_connections()
    it.switch()


def test_penumbras_password_is_rotated(begin) -> None:
    it = begin(twin_on="target")
    with it.twins.event("the password was rotated and the connections ended"):
        it.target.execute(f"ALTER ROLE {it.own_login.username} WITH PASSWORD = 'second'")
        it.own_login.password = "second"
        it.password_files["target"].write_text("second")
        os.kill(it.process.pid, signal.SIGHUP)
        it.target.wait_for_login(it.own_login)
        it.target.end_connections()
        it.twins.execute(*map(notes.insert, range(10)))
    it.fail_over()
    it.twins.expect(WrongRead, "the rows from after the rotation", notes.read, list(range(10)))
