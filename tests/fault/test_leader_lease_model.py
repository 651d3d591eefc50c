"""A model of leader leases, of which every reachable state is visited. It shares no code with kvd.

Node 0 leads. It must never hold a lease while a majority has voted in a later term. Each rule of
guards 26 to 31 (docs/internals/raft.md) is also left out once, and the search must then fail.

The worst case stands for all others. A request stays in the network for ever, so it can be late,
repeated or lost. The leader learns of each promise at once. A tick is real time: LEASE is a lease
on the slowest clock, and PROMISE a promise on the fastest.
"""

from collections import deque, namedtuple

import pytest

LEASE = PROMISE = 2

# answered: the newest round with a promise, as the leader knows. remembered: as the voter knows.
# promise, inherited: ticks left. is_marked: on disk.
Voter = namedtuple("Voter", "answered remembered promise inherited is_marked has_voted")
# A round that asks for no promise is a release, for a transfer or because the setting is off.
Round = namedtuple("Round", "asks age")
# committed, newest: places in the list of configurations.
State = namedtuple("State", "leads rounds voters committed newest is_recovered")
Scope = namedtuple("Scope", "rounds configurations has_restarts")

RESTARTS = Scope(2, [{0, 1, 2}], True)
RELEASES = Scope(3, [{0, 1, 2}], False)
CHANGES = Scope(1, [{0, 1, 2}, {0, 1, 2, 3}, {0, 2, 3}], False)


def is_majority(nodes, configuration):
    return 2 * len(nodes & configuration) > len(configuration)


class Model:
    def __init__(self, scope, without=None):
        self.scope = scope
        self.without = without

    def has(self, rule):
        return rule != self.without

    def holds_lease(self, state):
        def counts(number):
            is_released = not all(later.asks for later in state.rounds[number:])
            if is_released and self.has("29: the leader discards what it releases"):
                return False
            return number > 0 and state.rounds[number - 1].age < LEASE

        promised = {0} | {i for i, voter in enumerate(state.voters, 1) if counts(voter.answered)}
        place = state.newest if self.has("30: the newest configuration counts") else 0
        leads = state.leads or not self.has("30: a lease ends with its term")
        return leads and is_majority(promised, self.scope.configurations[place])

    def has_successor(self, state):
        voted = {i for i, voter in enumerate(state.voters, 1) if voter.has_voted}
        voted |= set() if state.leads else {0}
        possible = self.scope.configurations[state.committed:state.newest + 1]
        return state.is_recovered or any(is_majority(voted, voters) for voters in possible)

    def voter_steps(self, voter, rounds):
        is_bound = voter.promise or voter.inherited
        ticks = PROMISE if self.has("26: clocks keep to the bound") else PROMISE - 1
        if not is_bound or not self.has("27: a bound node does not vote"):
            yield "votes", voter._replace(has_voted=True)
        if self.scope.has_restarts:
            yield "marks its directory", voter._replace(is_marked=True)
            if not is_bound or not self.has("28: the mark outlasts the promise"):
                yield "removes the mark", voter._replace(is_marked=False)
            inherited = ticks if voter.is_marked and self.has("28: a restart binds") else 0
            yield "restarts", voter._replace(remembered=0, promise=0, inherited=inherited)
        if voter.has_voted and self.has("27: only a follower of the term promises"):
            return
        for number, request in enumerate(rounds, 1):
            releases = number > voter.remembered or not self.has("29: only a later round releases")
            if request.asks and (voter.is_marked or not self.has("28: the mark comes first")):
                yield f"promises in round {number}", voter._replace(
                    answered=max(voter.answered, number),
                    remembered=max(voter.remembered, number),
                    promise=ticks,
                )
            elif not request.asks and releases:
                kept = voter.inherited if self.has("29: no round releases from a restart") else 0
                yield f"is released by round {number}", voter._replace(promise=0, inherited=kept)

    def time_steps(self, state):
        voters = tuple(
            voter._replace(promise=max(voter.promise - 1, 0), inherited=max(voter.inherited - 1, 0))
            for voter in state.voters
        )
        rounds = tuple(Round(asks, min(age + 1, LEASE)) for asks, age in state.rounds)
        yield "a tick", state._replace(voters=voters, rounds=rounds)
        if not self.has("26: the leader counts all time since it asked"):
            yield "a tick that the leader misses", state._replace(voters=voters)

    def recover(self, state):
        """All followers are stopped or lost, and one of them becomes a cluster of its own."""
        waited = PROMISE if self.has("31: a recovery waits") else 0
        rounds = tuple(Round(asks, age + waited) for asks, age in state.rounds)
        return state._replace(rounds=rounds, is_recovered=True)

    def steps(self, state):
        if state.is_recovered:
            return
        yield from self.time_steps(state)
        yield "a recovery", self.recover(state)
        for i, voter in enumerate(state.voters):
            for name, after in self.voter_steps(voter, state.rounds):
                voters = (*state.voters[:i], after, *state.voters[i + 1:])
                yield f"node {i + 1} {name}", state._replace(voters=voters)
        if not state.leads:
            return
        yield "the leader votes or restarts", state._replace(leads=False)
        if len(state.rounds) < self.scope.rounds:
            yield "the leader asks", state._replace(rounds=(*state.rounds, Round(True, 0)))
            yield "the leader releases", state._replace(rounds=(*state.rounds, Round(False, LEASE)))
        following = {0} | {i for i, voter in enumerate(state.voters, 1) if not voter.has_voted}
        if state.committed == state.newest < len(self.scope.configurations) - 1:
            yield "a change is appended", state._replace(newest=state.newest + 1)
        elif is_majority(following, self.scope.configurations[state.newest]):
            yield "a change is committed", state._replace(committed=state.newest)

    def search(self):
        """Returns the shortest way to a stale read, or None; and how many states had a lease."""
        followers = max(set().union(*self.scope.configurations))
        voter = Voter(0, 0, 0, 0, not self.scope.has_restarts, False)
        first = State(True, (), (voter,) * followers, 0, 0, False)
        seen, queue, leased = {first}, deque([(first, ())]), 0
        while queue:
            state, way = queue.popleft()
            if self.holds_lease(state):
                leased += 1
                if self.has_successor(state):
                    return way, leased
            for name, after in self.steps(state):
                if len(self.scope.configurations) == 1:  # the followers are interchangeable
                    after = after._replace(voters=tuple(sorted(after.voters)))
                if after not in seen:
                    seen.add(after)
                    queue.append((after, (*way, name)))
        return None, leased


@pytest.mark.parametrize("scope", [RESTARTS, RELEASES, CHANGES],
                         ids=["restarts", "releases", "changes of members"])
def test_no_lease_is_valid_beside_a_later_leader(scope):
    way, leased = Model(scope).search()
    assert way is None
    assert leased > 100


@pytest.mark.parametrize("rule", [
    "26: clocks keep to the bound",
    "26: the leader counts all time since it asked",
    "27: a bound node does not vote",
    "27: only a follower of the term promises",
    "28: a restart binds",
    "28: the mark comes first",
    "28: the mark outlasts the promise",
    "29: the leader discards what it releases",
    "29: only a later round releases",
    "29: no round releases from a restart",
    "30: a lease ends with its term",
    "30: the newest configuration counts",
    "31: a recovery waits",
])
def test_each_rule_is_needed(rule):
    way, _ = Model(CHANGES if "configuration" in rule else RESTARTS, without=rule).search()
    assert way is not None
