"""Gives this process access to the services of its own `local()`, which admit nobody else."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path

from . import binary


@dataclass(frozen=True)
class LocalAccess:
    """The credentials of one `local()`."""

    #: The token that creates jobs and reads their results.
    token: str
    #: The aggregator's invitation, which is the same for everybody.
    invitation: str
    authority_stores: Sequence[Path]
    admitted: set[Path] = field(default_factory=set)

    def invite(self, name: str) -> str:
        """Returns the invitations with which a party joins all services."""
        return invite_at(self.authority_stores, name) + self.invitation

    def admit(self, store: Path, name: str, *store_flags: str, is_temporary: bool) -> None:
        """Lets a party's store join all services, once. A temporary store then allows any job."""
        if store not in self.admitted:
            place = ["--store", str(store), *store_flags]
            binary.run("join", *place, stdin=self.invite(name))
            if is_temporary:
                binary.run("party", "decide", "--insecure-any-job", *place)
            self.admitted.add(store)


#: The running services of this process, by their aggregator's address.
running: dict[str, LocalAccess] = {}


def invite_at(authority_stores: Sequence[Path], whom: str) -> str:
    """Returns the invitations of these authorities for a party, or for `--aggregator`."""
    return "".join(binary.run("invite", whom, "--store", str(store)) for store in authority_stores)
