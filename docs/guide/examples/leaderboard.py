"""A leaderboard: best scores, the first three, and one player's place and neighbours."""

import sys

import kvd

GAMES = [("ada", 1500), ("bob", 900), ("cyd", 1720.5), ("dan", 1100), ("bob", 1300), ("ada", 1200)]


def show(client: kvd.Client, title: str, first: int, last: int) -> None:
    members = client.zset_range("leaderboard", kvd.ranks(first, last), descending=True)
    print(f"{title}:", *(f"{member.decode()} {score:g}" for member, score in members))


with kvd.Client(sys.argv[1]) as client:
    for player, score in GAMES:
        client.zset_add("leaderboard", {player: score}, if_greater=True)
    show(client, "first", 0, 2)
    if (rank := client.zset_rank("leaderboard", "bob", descending=True)) is not None:
        print(f"bob: place {rank + 1} with {client.zset_score('leaderboard', 'bob'):g}")
        show(client, "around", max(rank - 1, 0), rank + 1)
