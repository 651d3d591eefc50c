"""The settings that kvd only keeps and shows: recovery, encryption, and the account's limits."""

from aws_clients import boto
from dynamo import VALIDATION, Table
from dynamo_cases import SERIALIZATION, arn, new_index, no_write, set_ttl

KEY = "arn:aws:kms:us-east-1:111122223333:key/1"
ENCRYPTED = {"Status": "ENABLED", "SSEType": "KMS"}
UPDATE = "UpdateContinuousBackups"


def wish(enabled, days=None):
    return {"PointInTimeRecoverySpecification": {"PointInTimeRecoveryEnabled": enabled,
                                                 "RecoveryPeriodInDays": days}}


def described(days):
    status = "ENABLED" if days else "DISABLED"
    return {"ContinuousBackupsDescription": {
        "ContinuousBackupsStatus": status,
        "PointInTimeRecoveryDescription": {"PointInTimeRecoveryStatus": status,
                                           **({"RecoveryPeriodInDays": days} if days else {})}}}


def test_recovery_is_shown_without_restorable_times(db):
    table = db.create()
    for request, days in [(wish(False), 0), (wish(True), 35), (wish(True, 1), 1),
                          (wish(True, 35), 35), (wish(False), 0)]:
        assert Table(db, arn(table.name)).call(UPDATE, **request) == described(days)
        assert table.call("DescribeContinuousBackups") == described(days)


def test_wrong_requests_for_recovery(db):
    table = db.create()
    with no_write(db):
        table.refuses(VALIDATION, UPDATE, "PointInTimeRecoverySpecification")
        table.refuses(VALIDATION, UPDATE, "PointInTimeRecoveryEnabled", **wish(None))
        table.refuses(SERIALIZATION, UPDATE, "PointInTimeRecoveryEnabled", **wish([]))
        for days in 0, 36, 257:
            table.refuses(VALIDATION, UPDATE, "RecoveryPeriodInDays", **wish(True, days))
        db.refuses(VALIDATION, UPDATE, "TableName", **wish(True))
        db.refuses("TableNotFoundException", UPDATE, "absent", TableName="absent", **wish(True))


def test_encryption_is_shown(db):
    table = db.create({"SSESpecification": {"Enabled": True}})
    assert table.describe()["SSEDescription"] == ENCRYPTED
    for request, shown in [
            ({"Enabled": True, "SSEType": "KMS", "KMSMasterKeyId": KEY},
             {**ENCRYPTED, "KMSMasterKeyArn": KEY}),
            ({"Enabled": True}, ENCRYPTED),
            ("malformed", ENCRYPTED),  # ignored, as by 0.11.0
            ({"Enabled": False, "KMSMasterKeyId": KEY}, None)]:
        answer = table.call("UpdateTable", SSESpecification=request)["TableDescription"]
        assert answer.get("SSEDescription") == table.describe().get("SSEDescription") == shown


def test_other_changes_keep_both_settings(db):
    table = db.create({"SSESpecification": {"Enabled": True, "KMSMasterKeyId": KEY}})
    table.call(UPDATE, **wish(True, 7))
    set_ttl(table, True)
    table.call("UpdateTable", **new_index("by-a", a="S"))
    table.wait_active()
    assert table.describe()["SSEDescription"]["KMSMasterKeyArn"] == KEY
    assert table.call("DescribeContinuousBackups") == described(7)


def test_describe_limits(db):
    limits = boto(db.port).describe_limits()
    for kind in "Read", "Write":
        assert limits[f"AccountMax{kind}CapacityUnits"] == 80_000
        assert limits[f"TableMax{kind}CapacityUnits"] == 40_000
