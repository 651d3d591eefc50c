"""PynamoDB with an index, a TTL, optimistic locking and a transaction."""

import datetime
import os
import unittest

from pynamodb import attributes, indexes
from pynamodb.connection import Connection
from pynamodb.exceptions import PutError, TransactWriteError
from pynamodb.models import Model
from pynamodb.transactions import TransactWrite

ENDPOINT = os.environ["DYNAMODB_ENDPOINT"]
raises = unittest.TestCase().assertRaises


class ByGuest(indexes.GlobalSecondaryIndex):
    class Meta:
        projection = indexes.AllProjection()

    guest = attributes.UnicodeAttribute(hash_key=True)


class Seat(Model):
    class Meta:
        host = ENDPOINT
        table_name = "seats"
        billing_mode = "PAY_PER_REQUEST"

    row = attributes.UnicodeAttribute(hash_key=True)
    number = attributes.NumberAttribute(range_key=True)
    guest = attributes.UnicodeAttribute(null=True)
    until = attributes.TTLAttribute(default_for_new=datetime.timedelta(hours=1))
    version = attributes.VersionAttribute()
    by_guest = ByGuest()


def book(guest, *numbers):
    with TransactWrite(connection=Connection(host=ENDPOINT)) as transaction:
        for number in numbers:
            transaction.update(Seat.get("A", number), [Seat.guest.set(guest)],
                               condition=Seat.guest.does_not_exist())


assert not Seat.exists()
Seat.create_table(wait=True)
with Seat.batch_write() as batch:
    for number in range(30):
        batch.save(Seat("A", number))
assert Seat.count() == 30 and Seat.count("A", Seat.number.between(8, 11)) == 4
# The rate limit reads ConsumedCapacity.
assert [seat.number for seat in Seat.scan(page_size=7, rate_limit=1000)] == list(range(30))
assert [seat.number for seat in Seat.batch_get([("A", 1), ("B", 1)])] == [1]

seat, stale = Seat.get("A", 1), Seat.get("A", 1)
seat.update([Seat.guest.set("ada")])
with raises(PutError) as caught:
    stale.save()
assert caught.exception.cause_response_code == "ConditionalCheckFailedException"

book("bob", 2, 3)
with raises(TransactWriteError) as caught:
    book("bob", 0, 1)
reasons = [reason and reason.code for reason in caught.exception.cancellation_reasons]
assert reasons == [None, "ConditionalCheckFailed"]
assert {seat.number for seat in Seat.by_guest.query("bob", page_size=1)} == {2, 3}
Seat.delete_table()
print("done")
