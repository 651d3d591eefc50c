"""A rate limiter that all servers share: five calls at once for a user, then one each minute."""

import sys

import kvd

with kvd.Client(sys.argv[1]) as client:
    for call in range(1, 8):
        permit = client.limiter_acquire("api:ada", rate=1, period=60, burst=5)
        if permit:
            print(f"call {call}: allowed, {permit.remaining} more")
        else:
            # An HTTP server would answer 429, with permit.retry_after as Retry-After.
            wait = "at most a minute" if permit.retry_after <= 60 else "over a minute"
            print(f"call {call}: refused, retry after {wait}")
