"""Random commands for bitmaps, HyperLogLogs and places, as in redis_commands.py.

They use these keys alone, and "fixed:list" of redis_types.FIXED. No command has two errors: kvd
tells the one in the words, and redis often that of the key."""

import random

from redis_types import Words, odd

# Longitude and latitude: a city, the crossing of the grid's largest cells, the date line, and the
# latitudes from which the grid of a search is coarser.
REGIONS = [(13.4, 52.5), (0, 0), (179.9, -17), (-179.9, -17), (-70, 70), (100, -82)]
METERS = {"m": 1, "KM": 1000, "ft": 0.3048, "mi": 1609.34}


def key(r: random.Random, kind: str) -> str:
    return f"{kind}:{r.randrange(4)}" if r.random() < 0.97 else "fixed:list"


def position(r: random.Random) -> int:
    return r.choice([0, -1, r.randint(-12, 12), r.randint(-400, 400), 2**40, -2**40])


def bit_action(r: random.Random) -> Words:
    signed = r.random() < 0.5
    width = r.choice([1, 2, 5, 8, 32, 62, 63, 64 if signed else 63, r.randint(1, 63)])
    field: Words = [("i" if signed else "u") + str(width),
                    r.choice([r.randrange(200), f"#{r.randrange(4)}"])]
    number = r.choice([1, -1, r.randint(-300, 300), 2**(width - 1) - 1, -2**(width - 1),
                       r.randrange(-2**63, 2**63), 2**63 - 1, -2**63])
    # Near -2^63 redis's own test of the range overflows, and saturates at the wrong end.
    return r.choice([
        ["GET", *field], ["SET", *field, max(number, -2**62) if width < 64 else number],
        ["INCRBY", *field, number], ["OVERFLOW", r.choice(["WRAP", "sat", "FAIL"])]])


def bitmaps(r: random.Random) -> Words:
    k = key(r, "bits")
    unit = r.choice([[], ["BIT"], ["byte"]])
    actions = [bit_action(r) for _ in range(r.randrange(6))]
    filling = r.choice([b"\0", b"\xff"]) * r.choice([0, 1, 7, 8, 9, 40])
    return r.choice([
        lambda: ["SETBIT", k, odd(r, range(400), [9000, -1, 2**32, "x", "#1"]), r.randrange(2)],
        lambda: ["SETBIT", k, r.randrange(64), odd(r, [0, 1], [2, -1, "01", ""])],
        lambda: ["GETBIT", k, odd(r, range(400), [2**32 - 1, 2**32, -1, ""])],
        lambda: ["BITCOUNT", k, *r.choice([[], [position(r), position(r), *unit]])],
        lambda: ["BITPOS", k, odd(r, [0, 1], [2, "x"]),
                 *r.choice([[], [position(r)], [position(r), position(r), *unit]])],
        lambda: ["BITFIELD", k, *(word for action in actions for word in action)],
        lambda: ["BITFIELD", k, *(word for action in actions for word in action)],
        lambda: ["BITFIELD_RO", k, *(word for action in actions[:2] for word in action)],
        lambda: ["BITOP", odd(r, ["AND", "or", "XOR", "NOT"], ["NAND"]), f"bits:{r.randrange(4)}",
                 *(key(r, "bits") for _ in range(r.choice([1, 1, 2, 3])))],
        lambda: ["SET", f"bits:{r.randrange(4)}",
                 r.choice([filling + r.randbytes(r.randrange(3)) + filling, -12, b""])],
        lambda: r.choice([["DEL", f"bits:{r.randrange(4)}"], ["INCR", f"bits:{r.randrange(4)}"]]),
        lambda: ["GET", k],
    ])()


def hyperloglogs(r: random.Random) -> Words:
    """PFCOUNT of one key is left out: redis then stores the estimate, which GET would show."""
    k = key(r, "hll")
    size = r.choice([0, 1, 1, 3, 3, 40, 300])
    return r.choice([
        lambda: ["PFADD", k, *(r.randbytes(r.randrange(20)) for _ in range(size))],
        lambda: ["PFADD", k, *(r.randrange(5000) for _ in range(size))],
        lambda: ["PFCOUNT", k, r.choice([k, key(r, "hll")])],
        lambda: ["PFMERGE", k, *(key(r, "hll") for _ in range(r.randrange(3)))],
        lambda: ["GET", k],
        lambda: ["DEL", f"hll:{r.randrange(12)}"],
    ])()


def point(r: random.Random) -> Words:
    longitude, latitude = r.choice(REGIONS)
    spread = r.choice([0.001, 0.09, 2])
    longitude = (longitude + r.uniform(-spread, spread) + 180) % 360 - 180
    return [f"{longitude:.9f}", f"{latitude + r.uniform(-spread, spread):.9f}"]


def member(r: random.Random) -> str:
    return f"place {r.randrange(r.choice([8, 300]))}"


def search(r: random.Random) -> Words:
    """Areas are too small to reach a pole, where redis misses places."""
    unit = r.choice(list(METERS))
    radius, width, height = (f"{r.choice([0, 100, 9000, 250000]) * r.random() / METERS[unit]:.4f}"
                             for _ in range(3))
    center = r.choice([point(r), point(r), [member(r)]])
    stores = r.random() < 0.2
    options = r.choice([[], ["ASC"], ["desc"]]) + r.choice([[], ["COUNT", r.randint(1, 9)]])
    options += ["ANY"] if "COUNT" in options and r.random() < 0.4 else []
    options += [] if stores else r.sample(["WITHDIST", "WITHHASH", "withcoord"], r.randrange(4))
    if r.random() < 0.4:
        name = "GEORADIUS" if len(center) == 2 else "GEORADIUSBYMEMBER"
        return [name if stores or r.random() < 0.5 else name + "_RO", key(r, "geo"), *center,
                radius, unit, *options, *(["STORE", "geo:stored"] if stores else [])]
    return [*(["GEOSEARCHSTORE", "geo:stored"] if stores else ["GEOSEARCH"]), key(r, "geo"),
            "FROMLONLAT" if len(center) == 2 else "FROMMEMBER", *center,
            *r.choice([["BYRADIUS", radius], ["BYBOX", width, height]]), unit, *options]


def places(r: random.Random) -> Words:
    k = key(r, "geo")
    added = [word for _ in range(r.choice([1, 2, 30])) for word in (*point(r), member(r))]
    return r.choice([
        lambda: ["GEOADD", k, *r.choice([[], [], ["NX"], ["XX", "CH"], ["ch"]]), *added],
        lambda: [r.choice(["GEOPOS", "GEOHASH"]), k, *(member(r) for _ in range(r.randrange(4)))],
        lambda: ["GEODIST", k, member(r), member(r), *r.choice([[], [r.choice(list(METERS))]])],
        lambda: r.choice([["ZRANGE", "geo:stored", 0, -1], ["DEL", f"geo:{r.randrange(40)}"]]),
        lambda: search(r),
        lambda: search(r),
        lambda: search(r),
    ])()


ALL = [bitmaps, hyperloglogs, places]
