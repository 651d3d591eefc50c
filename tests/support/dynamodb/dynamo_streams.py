"""DynamoDB Streams for the client of dynamo.py.

    table = db.create(with_stream())
    table.put(p="a")
    assert changes(Stream.of(table).records()) == [("INSERT", None, item(p="a"))]
"""

from dynamo import Caller

WITHOUT_STREAM = {"StreamSpecification": {"StreamEnabled": False}}


def with_stream(view="NEW_AND_OLD_IMAGES"):
    return {"StreamSpecification": {"StreamEnabled": True, "StreamViewType": view}}


def number(record):
    return record["dynamodb"]["SequenceNumber"]


def changes(records):
    """Returns the event, the old image and the new image of each record."""
    return [(one["eventName"], one["dynamodb"].get("OldImage"), one["dynamodb"].get("NewImage"))
            for one in records]


class Streams(Caller):
    """Sends the operations of Streams over the connection of a Dynamo."""

    def __init__(self, db):
        self.db = db

    def ask(self, operation, **request):
        return self.db.post("", request, {"X-Amz-Target": f"DynamoDBStreams_20120810.{operation}"})


class Stream(Streams):
    def __init__(self, db, arn):
        super().__init__(db)
        self.arn = arn
        _, table, _, self.label = arn.split("/")
        self.head_key, self.records_key = (f"dynamodb/{table}/s{self.label}{end}" for end in "mr")

    @classmethod
    def of(cls, table):
        return cls(table.db, table.describe()["LatestStreamArn"])

    def describe(self, **request):
        return self.call("DescribeStream", StreamArn=self.arn, **request)["StreamDescription"]

    def shard(self):
        [shard] = self.describe()["Shards"]
        return shard

    def place(self, kind="TRIM_HORIZON", sequence_number=None):
        """Returns a request of GetShardIterator."""
        return {"StreamArn": self.arn, "ShardId": self.shard()["ShardId"],
                "ShardIteratorType": kind, "SequenceNumber": sequence_number}

    def iterator(self, *place):
        return self.call("GetShardIterator", **self.place(*place))["ShardIterator"]

    def pages(self, iterator=None, **request):
        """Returns the answers of GetRecords, up to an empty one or the end of the shard."""
        pages = [self.call("GetRecords", ShardIterator=iterator or self.iterator(), **request)]
        while pages[-1]["Records"] and (iterator := pages[-1].get("NextShardIterator")):
            pages.append(self.call("GetRecords", ShardIterator=iterator, **request))
        return pages

    def records(self, iterator=None):
        return [one for page in self.pages(iterator) for one in page["Records"]]
