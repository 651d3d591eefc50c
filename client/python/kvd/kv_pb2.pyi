# mypy: ignore-errors
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

AGGREGATE_MAX: Aggregate
AGGREGATE_MIN: Aggregate
AGGREGATE_SUM: Aggregate
AUTH_OFF: AuthMode
AUTH_ON: AuthMode
AUTH_TRIAL: AuthMode
BIT_ADD: BitAction
BIT_AND: BitOperator
BIT_ANDOR: BitOperator
BIT_DIFF: BitOperator
BIT_DIFF1: BitOperator
BIT_FAIL: BitOverflow
BIT_GET: BitAction
BIT_NOT: BitOperator
BIT_ONE: BitOperator
BIT_OR: BitOperator
BIT_SATURATE: BitOverflow
BIT_SET: BitAction
BIT_WRAP: BitOverflow
BIT_XOR: BitOperator
BUSY: Code
COMBINE_DIFFERENCE: Combination
COMBINE_INTERSECTION: Combination
COMBINE_UNION: Combination
COMPACTED: Code
COMPARE_EQUAL: Comparison
COMPARE_GREATER: Comparison
COMPARE_GREATER_EQUAL: Comparison
COMPARE_LESS: Comparison
COMPARE_LESS_EQUAL: Comparison
COMPARE_NOT_EQUAL: Comparison
CONDITION_FAILED: Code
CORRUPT: Code
DEADLINE: Code
DESCRIPTOR: _descriptor.FileDescriptor
EVENT_DELETE: EventKind
EVENT_EXPIRE: EventKind
EVENT_PUT: EventKind
EXISTS: Code
FROM_ID: StreamFrom
FROM_LAST: StreamFrom
FROM_NEW: StreamFrom
FUTURE_REVISION: Code
GEO_FARTHEST: GeoOrder
GEO_NEAREST: GeoOrder
GEO_UNORDERED: GeoOrder
GROUP_CREATE: GroupAction
GROUP_DESTROY: GroupAction
GROUP_MOVE: GroupAction
HLL_FAULT_HEADER: HllFault
HLL_FAULT_NONE: HllFault
HLL_FAULT_REGISTERS: HllFault
INFO_CONSUMERS: StreamDetail
INFO_FULL: StreamDetail
INFO_GROUPS: StreamDetail
INFO_STREAM: StreamDetail
INTERNAL: Code
INVALID: Code
LIST_LEFT: ListEnd
LIST_RIGHT: ListEnd
MISSING_GROUP: Missing
MISSING_KEY: Missing
MISSING_LEASE: Missing
MISSING_UNKNOWN: Missing
MOVED: Code
MOVE_OPEN: MoveOutcome
MOVE_REFUSED: MoveOutcome
MOVE_TAKEN: MoveOutcome
NOT_A_NUMBER: Code
NOT_FOUND: Code
NOT_LEADER: Code
NOT_MEMBER: Code
NO_LEADER: Code
NO_SPACE: Code
OF_CHANNEL: SubscriberKind
OF_PATTERN: SubscriberKind
OF_SHARD_CHANNEL: SubscriberKind
OK: Code
ORDER_CREATE: RangeOrder
ORDER_KEY: RangeOrder
ORDER_MOD: RangeOrder
ORDER_VALUE: RangeOrder
ORDER_VERSION: RangeOrder
OUTCOME_UNKNOWN: Code
OUT_OF_BOUNDS: Code
OVERFLOW: Code
PERMISSION: Code
QUOTA: Code
REFERENCES_ACKED: StreamReferences
REFERENCES_DELETE: StreamReferences
REFERENCES_KEEP: StreamReferences
SCRIPT_ARRAY: ScriptKind
SCRIPT_BIG_NUMBER: ScriptKind
SCRIPT_BOOLEAN: ScriptKind
SCRIPT_DOUBLE: ScriptKind
SCRIPT_ERROR: ScriptKind
SCRIPT_INTEGER: ScriptKind
SCRIPT_MAP: ScriptKind
SCRIPT_NIL: ScriptKind
SCRIPT_SET: ScriptKind
SCRIPT_STATUS: ScriptKind
SCRIPT_STRING: ScriptKind
SCRIPT_VERBATIM: ScriptKind
SESSION_EXPIRED: Code
SHARDS_OFF: ShardMode
SHARDS_ON: ShardMode
SHARDS_TRIAL: ShardMode
SHUTTING_DOWN: Code
SLOT_AWAY: SlotState
SLOT_FENCED: SlotState
SLOT_INCOMING: SlotState
SLOT_LEAVING: SlotState
SLOT_OWNED: SlotState
SPREAD: Code
TOO_LARGE: Code
TYPE_COUNTER: Type
TYPE_HASH: Type
TYPE_LIMITER: Type
TYPE_LIST: Type
TYPE_NONE: Type
TYPE_SET: Type
TYPE_STREAM: Type
TYPE_STRING: Type
TYPE_ZSET: Type
UNAUTHENTICATED: Code
UNSUPPORTED: Code
WRONG_TYPE: Code

class AccessKey(_message.Message):
    __slots__ = ["id", "identity", "secret"]
    IDENTITY_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    SECRET_FIELD_NUMBER: _ClassVar[int]
    id: str
    identity: int
    secret: str
    def __init__(self, id: _Optional[str] = ..., secret: _Optional[str] = ..., identity: _Optional[int] = ...) -> None: ...

class ActiveClient(_message.Message):
    __slots__ = ["address", "age_ms", "connections", "id", "idle_ms", "memory_bytes", "name", "node_id", "protocol", "received_bytes_per_s", "requests", "requests_per_s", "sent_bytes_per_s", "subscriptions", "unread_bytes", "user", "waits_for", "work_us_per_s"]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    AGE_MS_FIELD_NUMBER: _ClassVar[int]
    CONNECTIONS_FIELD_NUMBER: _ClassVar[int]
    IDLE_MS_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    MEMORY_BYTES_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    PROTOCOL_FIELD_NUMBER: _ClassVar[int]
    RECEIVED_BYTES_PER_S_FIELD_NUMBER: _ClassVar[int]
    REQUESTS_FIELD_NUMBER: _ClassVar[int]
    REQUESTS_PER_S_FIELD_NUMBER: _ClassVar[int]
    SENT_BYTES_PER_S_FIELD_NUMBER: _ClassVar[int]
    SUBSCRIPTIONS_FIELD_NUMBER: _ClassVar[int]
    UNREAD_BYTES_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    WAITS_FOR_FIELD_NUMBER: _ClassVar[int]
    WORK_US_PER_S_FIELD_NUMBER: _ClassVar[int]
    address: str
    age_ms: int
    connections: int
    id: int
    idle_ms: int
    memory_bytes: int
    name: bytes
    node_id: int
    protocol: str
    received_bytes_per_s: float
    requests: int
    requests_per_s: float
    sent_bytes_per_s: float
    subscriptions: int
    unread_bytes: int
    user: bytes
    waits_for: str
    work_us_per_s: float
    def __init__(self, node_id: _Optional[int] = ..., id: _Optional[int] = ..., protocol: _Optional[str] = ..., address: _Optional[str] = ..., name: _Optional[bytes] = ..., user: _Optional[bytes] = ..., waits_for: _Optional[str] = ..., connections: _Optional[int] = ..., age_ms: _Optional[int] = ..., idle_ms: _Optional[int] = ..., requests_per_s: _Optional[float] = ..., received_bytes_per_s: _Optional[float] = ..., sent_bytes_per_s: _Optional[float] = ..., work_us_per_s: _Optional[float] = ..., memory_bytes: _Optional[int] = ..., unread_bytes: _Optional[int] = ..., requests: _Optional[int] = ..., subscriptions: _Optional[int] = ...) -> None: ...

class Activity(_message.Message):
    __slots__ = ["address", "age_ms", "client_id", "group", "kill", "limit", "log_level", "name", "node_id", "order", "protocol", "slower_than_us", "user", "view"]
    class Group(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = []
    class Order(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = []
    class View(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = []
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    AGE_MS_FIELD_NUMBER: _ClassVar[int]
    BY_AGE: Activity.Order
    BY_BYTES: Activity.Order
    BY_DEFAULT: Activity.Order
    BY_HOST: Activity.Group
    BY_MEMORY: Activity.Order
    BY_NAME: Activity.Group
    BY_NOTHING: Activity.Group
    BY_PROTOCOL: Activity.Group
    BY_READS: Activity.Order
    BY_REQUESTS: Activity.Order
    BY_TIME: Activity.Order
    BY_USER: Activity.Group
    BY_WORK: Activity.Order
    BY_WRITES: Activity.Order
    CLIENTS: Activity.View
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    HOT_KEYS: Activity.View
    KILL_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    LOG_LEVEL_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    NODES: Activity.View
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    ORDER_FIELD_NUMBER: _ClassVar[int]
    PROTOCOL_FIELD_NUMBER: _ClassVar[int]
    SLOWER_THAN_US_FIELD_NUMBER: _ClassVar[int]
    SLOW_REQUESTS: Activity.View
    USER_FIELD_NUMBER: _ClassVar[int]
    VIEW_FIELD_NUMBER: _ClassVar[int]
    address: str
    age_ms: int
    client_id: int
    group: Activity.Group
    kill: bool
    limit: int
    log_level: str
    name: bytes
    node_id: int
    order: Activity.Order
    protocol: str
    slower_than_us: int
    user: bytes
    view: Activity.View
    def __init__(self, view: _Optional[_Union[Activity.View, str]] = ..., limit: _Optional[int] = ..., order: _Optional[_Union[Activity.Order, str]] = ..., group: _Optional[_Union[Activity.Group, str]] = ..., node_id: _Optional[int] = ..., client_id: _Optional[int] = ..., protocol: _Optional[str] = ..., user: _Optional[bytes] = ..., address: _Optional[str] = ..., name: _Optional[bytes] = ..., age_ms: _Optional[int] = ..., kill: _Optional[bool] = ..., log_level: _Optional[str] = ..., slower_than_us: _Optional[int] = ...) -> None: ...

class ActivityNode(_message.Message):
    __slots__ = ["error", "id", "log_level", "slower_than_us"]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    LOG_LEVEL_FIELD_NUMBER: _ClassVar[int]
    SLOWER_THAN_US_FIELD_NUMBER: _ClassVar[int]
    error: str
    id: int
    log_level: str
    slower_than_us: int
    def __init__(self, id: _Optional[int] = ..., error: _Optional[str] = ..., log_level: _Optional[str] = ..., slower_than_us: _Optional[int] = ...) -> None: ...

class ActivityResult(_message.Message):
    __slots__ = ["clients", "keys", "nodes", "older", "prefixes", "requests_per_s", "samples", "selected", "slow_requests", "wait_ms"]
    CLIENTS_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    NODES_FIELD_NUMBER: _ClassVar[int]
    OLDER_FIELD_NUMBER: _ClassVar[int]
    PREFIXES_FIELD_NUMBER: _ClassVar[int]
    REQUESTS_PER_S_FIELD_NUMBER: _ClassVar[int]
    SAMPLES_FIELD_NUMBER: _ClassVar[int]
    SELECTED_FIELD_NUMBER: _ClassVar[int]
    SLOW_REQUESTS_FIELD_NUMBER: _ClassVar[int]
    WAIT_MS_FIELD_NUMBER: _ClassVar[int]
    clients: _containers.RepeatedCompositeFieldContainer[ActiveClient]
    keys: _containers.RepeatedCompositeFieldContainer[HotKey]
    nodes: _containers.RepeatedCompositeFieldContainer[ActivityNode]
    older: int
    prefixes: _containers.RepeatedCompositeFieldContainer[HotKey]
    requests_per_s: float
    samples: int
    selected: int
    slow_requests: _containers.RepeatedCompositeFieldContainer[SlowRequest]
    wait_ms: int
    def __init__(self, nodes: _Optional[_Iterable[_Union[ActivityNode, _Mapping]]] = ..., selected: _Optional[int] = ..., clients: _Optional[_Iterable[_Union[ActiveClient, _Mapping]]] = ..., slow_requests: _Optional[_Iterable[_Union[SlowRequest, _Mapping]]] = ..., older: _Optional[int] = ..., keys: _Optional[_Iterable[_Union[HotKey, _Mapping]]] = ..., prefixes: _Optional[_Iterable[_Union[HotKey, _Mapping]]] = ..., requests_per_s: _Optional[float] = ..., samples: _Optional[int] = ..., wait_ms: _Optional[int] = ...) -> None: ...

class Append(_message.Message):
    __slots__ = ["front", "if_present", "key", "value"]
    FRONT_FIELD_NUMBER: _ClassVar[int]
    IF_PRESENT_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    front: bool
    if_present: bool
    key: bytes
    value: bytes
    def __init__(self, key: _Optional[bytes] = ..., value: _Optional[bytes] = ..., front: _Optional[bool] = ..., if_present: _Optional[bool] = ...) -> None: ...

class AppendResult(_message.Message):
    __slots__ = ["length"]
    LENGTH_FIELD_NUMBER: _ClassVar[int]
    length: int
    def __init__(self, length: _Optional[int] = ...) -> None: ...

class AuthRefusal(_message.Message):
    __slots__ = ["ago_ms", "command", "count", "example", "right", "user"]
    AGO_MS_FIELD_NUMBER: _ClassVar[int]
    COMMAND_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    EXAMPLE_FIELD_NUMBER: _ClassVar[int]
    RIGHT_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    ago_ms: int
    command: str
    count: int
    example: bytes
    right: str
    user: str
    def __init__(self, user: _Optional[str] = ..., right: _Optional[str] = ..., example: _Optional[bytes] = ..., command: _Optional[str] = ..., count: _Optional[int] = ..., ago_ms: _Optional[int] = ...) -> None: ...

class AuthReport(_message.Message):
    __slots__ = ["reset"]
    RESET_FIELD_NUMBER: _ClassVar[int]
    reset: bool
    def __init__(self, reset: _Optional[bool] = ...) -> None: ...

class AuthReportResult(_message.Message):
    __slots__ = ["others", "refusals"]
    OTHERS_FIELD_NUMBER: _ClassVar[int]
    REFUSALS_FIELD_NUMBER: _ClassVar[int]
    others: int
    refusals: _containers.RepeatedCompositeFieldContainer[AuthRefusal]
    def __init__(self, refusals: _Optional[_Iterable[_Union[AuthRefusal, _Mapping]]] = ..., others: _Optional[int] = ...) -> None: ...

class AuthSet(_message.Message):
    __slots__ = ["at_bootstrap", "mode", "token_secret", "without_login"]
    AT_BOOTSTRAP_FIELD_NUMBER: _ClassVar[int]
    MODE_FIELD_NUMBER: _ClassVar[int]
    TOKEN_SECRET_FIELD_NUMBER: _ClassVar[int]
    WITHOUT_LOGIN_FIELD_NUMBER: _ClassVar[int]
    at_bootstrap: bool
    mode: AuthMode
    token_secret: bytes
    without_login: bool
    def __init__(self, mode: _Optional[_Union[AuthMode, str]] = ..., token_secret: _Optional[bytes] = ..., at_bootstrap: _Optional[bool] = ..., without_login: _Optional[bool] = ...) -> None: ...

class Backup(_message.Message):
    __slots__ = ["credit", "without_history"]
    CREDIT_FIELD_NUMBER: _ClassVar[int]
    WITHOUT_HISTORY_FIELD_NUMBER: _ClassVar[int]
    credit: int
    without_history: bool
    def __init__(self, credit: _Optional[int] = ..., without_history: _Optional[bool] = ...) -> None: ...

class BackupPiece(_message.Message):
    __slots__ = ["data", "offset", "total", "without_history"]
    DATA_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    TOTAL_FIELD_NUMBER: _ClassVar[int]
    WITHOUT_HISTORY_FIELD_NUMBER: _ClassVar[int]
    data: bytes
    offset: int
    total: int
    without_history: bool
    def __init__(self, data: _Optional[bytes] = ..., offset: _Optional[int] = ..., total: _Optional[int] = ..., without_history: _Optional[bool] = ...) -> None: ...

class BackupResume(_message.Message):
    __slots__ = ["credit", "head", "offset"]
    CREDIT_FIELD_NUMBER: _ClassVar[int]
    HEAD_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    credit: int
    head: bytes
    offset: int
    def __init__(self, credit: _Optional[int] = ..., head: _Optional[bytes] = ..., offset: _Optional[int] = ...) -> None: ...

class BitCombine(_message.Message):
    __slots__ = ["keys", "operation", "store"]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    OPERATION_FIELD_NUMBER: _ClassVar[int]
    STORE_FIELD_NUMBER: _ClassVar[int]
    keys: _containers.RepeatedScalarFieldContainer[bytes]
    operation: BitOperator
    store: bytes
    def __init__(self, operation: _Optional[_Union[BitOperator, str]] = ..., keys: _Optional[_Iterable[bytes]] = ..., store: _Optional[bytes] = ...) -> None: ...

class BitCount(_message.Message):
    __slots__ = ["at_revision", "first", "in_bits", "key", "last"]
    AT_REVISION_FIELD_NUMBER: _ClassVar[int]
    FIRST_FIELD_NUMBER: _ClassVar[int]
    IN_BITS_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LAST_FIELD_NUMBER: _ClassVar[int]
    at_revision: int
    first: int
    in_bits: bool
    key: bytes
    last: int
    def __init__(self, key: _Optional[bytes] = ..., first: _Optional[int] = ..., last: _Optional[int] = ..., in_bits: _Optional[bool] = ..., at_revision: _Optional[int] = ...) -> None: ...

class BitField(_message.Message):
    __slots__ = ["action", "is_signed", "offset", "overflow", "value", "width"]
    ACTION_FIELD_NUMBER: _ClassVar[int]
    IS_SIGNED_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    OVERFLOW_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    WIDTH_FIELD_NUMBER: _ClassVar[int]
    action: BitAction
    is_signed: bool
    offset: int
    overflow: BitOverflow
    value: int
    width: int
    def __init__(self, offset: _Optional[int] = ..., width: _Optional[int] = ..., is_signed: _Optional[bool] = ..., action: _Optional[_Union[BitAction, str]] = ..., value: _Optional[int] = ..., overflow: _Optional[_Union[BitOverflow, str]] = ...) -> None: ...

class BitFind(_message.Message):
    __slots__ = ["at_revision", "bit", "first", "in_bits", "key", "last", "past_end"]
    AT_REVISION_FIELD_NUMBER: _ClassVar[int]
    BIT_FIELD_NUMBER: _ClassVar[int]
    FIRST_FIELD_NUMBER: _ClassVar[int]
    IN_BITS_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LAST_FIELD_NUMBER: _ClassVar[int]
    PAST_END_FIELD_NUMBER: _ClassVar[int]
    at_revision: int
    bit: bool
    first: int
    in_bits: bool
    key: bytes
    last: int
    past_end: bool
    def __init__(self, key: _Optional[bytes] = ..., bit: _Optional[bool] = ..., first: _Optional[int] = ..., last: _Optional[int] = ..., in_bits: _Optional[bool] = ..., past_end: _Optional[bool] = ..., at_revision: _Optional[int] = ...) -> None: ...

class Bits(_message.Message):
    __slots__ = ["fields", "key"]
    FIELDS_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    fields: _containers.RepeatedCompositeFieldContainer[BitField]
    key: bytes
    def __init__(self, key: _Optional[bytes] = ..., fields: _Optional[_Iterable[_Union[BitField, _Mapping]]] = ...) -> None: ...

class BitsGet(_message.Message):
    __slots__ = ["at_revision", "fields", "key"]
    AT_REVISION_FIELD_NUMBER: _ClassVar[int]
    FIELDS_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    at_revision: int
    fields: _containers.RepeatedCompositeFieldContainer[BitField]
    key: bytes
    def __init__(self, key: _Optional[bytes] = ..., fields: _Optional[_Iterable[_Union[BitField, _Mapping]]] = ..., at_revision: _Optional[int] = ...) -> None: ...

class BitsResult(_message.Message):
    __slots__ = ["done", "numbers"]
    DONE_FIELD_NUMBER: _ClassVar[int]
    NUMBERS_FIELD_NUMBER: _ClassVar[int]
    done: _containers.RepeatedScalarFieldContainer[bool]
    numbers: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, numbers: _Optional[_Iterable[int]] = ..., done: _Optional[_Iterable[bool]] = ...) -> None: ...

class CacheUse(_message.Message):
    __slots__ = ["is_incomplete", "keys"]
    IS_INCOMPLETE_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    is_incomplete: bool
    keys: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, keys: _Optional[_Iterable[bytes]] = ..., is_incomplete: _Optional[bool] = ...) -> None: ...

class Cancel(_message.Message):
    __slots__ = ["id"]
    ID_FIELD_NUMBER: _ClassVar[int]
    id: int
    def __init__(self, id: _Optional[int] = ...) -> None: ...

class ClusterUpgrade(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class ClusterUpgradeResult(_message.Message):
    __slots__ = ["machine_version", "previous_version"]
    MACHINE_VERSION_FIELD_NUMBER: _ClassVar[int]
    PREVIOUS_VERSION_FIELD_NUMBER: _ClassVar[int]
    machine_version: int
    previous_version: int
    def __init__(self, previous_version: _Optional[int] = ..., machine_version: _Optional[int] = ...) -> None: ...

class Compact(_message.Message):
    __slots__ = ["raises", "revision", "short_only", "with_events"]
    RAISES_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    SHORT_ONLY_FIELD_NUMBER: _ClassVar[int]
    WITH_EVENTS_FIELD_NUMBER: _ClassVar[int]
    raises: bool
    revision: int
    short_only: bool
    with_events: bool
    def __init__(self, revision: _Optional[int] = ..., with_events: _Optional[bool] = ..., raises: _Optional[bool] = ..., short_only: _Optional[bool] = ...) -> None: ...

class CompactResult(_message.Message):
    __slots__ = ["oldest_revision", "previous"]
    OLDEST_REVISION_FIELD_NUMBER: _ClassVar[int]
    PREVIOUS_FIELD_NUMBER: _ClassVar[int]
    oldest_revision: int
    previous: int
    def __init__(self, oldest_revision: _Optional[int] = ..., previous: _Optional[int] = ...) -> None: ...

class Compare(_message.Message):
    __slots__ = ["absent_since", "comparison", "counter", "create_revision", "digest", "exists", "flags", "hash_field", "lease_id", "mod_revision", "not_empty", "range", "set_member", "type", "value", "version", "zset_score"]
    class FieldValue(_message.Message):
        __slots__ = ["field", "value"]
        FIELD_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        field: bytes
        value: bytes
        def __init__(self, field: _Optional[bytes] = ..., value: _Optional[bytes] = ...) -> None: ...
    class MemberScore(_message.Message):
        __slots__ = ["member", "score"]
        MEMBER_FIELD_NUMBER: _ClassVar[int]
        SCORE_FIELD_NUMBER: _ClassVar[int]
        member: bytes
        score: float
        def __init__(self, member: _Optional[bytes] = ..., score: _Optional[float] = ...) -> None: ...
    ABSENT_SINCE_FIELD_NUMBER: _ClassVar[int]
    COMPARISON_FIELD_NUMBER: _ClassVar[int]
    COUNTER_FIELD_NUMBER: _ClassVar[int]
    CREATE_REVISION_FIELD_NUMBER: _ClassVar[int]
    DIGEST_FIELD_NUMBER: _ClassVar[int]
    EXISTS_FIELD_NUMBER: _ClassVar[int]
    FLAGS_FIELD_NUMBER: _ClassVar[int]
    HASH_FIELD_FIELD_NUMBER: _ClassVar[int]
    LEASE_ID_FIELD_NUMBER: _ClassVar[int]
    MOD_REVISION_FIELD_NUMBER: _ClassVar[int]
    NOT_EMPTY_FIELD_NUMBER: _ClassVar[int]
    RANGE_FIELD_NUMBER: _ClassVar[int]
    SET_MEMBER_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    ZSET_SCORE_FIELD_NUMBER: _ClassVar[int]
    absent_since: int
    comparison: Comparison
    counter: int
    create_revision: int
    digest: int
    exists: bool
    flags: int
    hash_field: Compare.FieldValue
    lease_id: int
    mod_revision: int
    not_empty: bool
    range: KeyRange
    set_member: bytes
    type: Type
    value: bytes
    version: int
    zset_score: Compare.MemberScore
    def __init__(self, range: _Optional[_Union[KeyRange, _Mapping]] = ..., comparison: _Optional[_Union[Comparison, str]] = ..., value: _Optional[bytes] = ..., version: _Optional[int] = ..., create_revision: _Optional[int] = ..., mod_revision: _Optional[int] = ..., lease_id: _Optional[int] = ..., type: _Optional[_Union[Type, str]] = ..., exists: _Optional[bool] = ..., counter: _Optional[int] = ..., hash_field: _Optional[_Union[Compare.FieldValue, _Mapping]] = ..., set_member: _Optional[bytes] = ..., zset_score: _Optional[_Union[Compare.MemberScore, _Mapping]] = ..., flags: _Optional[int] = ..., digest: _Optional[int] = ..., absent_since: _Optional[int] = ..., not_empty: _Optional[bool] = ...) -> None: ...

class ConfigEntry(_message.Message):
    __slots__ = ["default_value", "help", "max", "min", "name", "text", "unit", "value"]
    DEFAULT_VALUE_FIELD_NUMBER: _ClassVar[int]
    HELP_FIELD_NUMBER: _ClassVar[int]
    MAX_FIELD_NUMBER: _ClassVar[int]
    MIN_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    UNIT_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    default_value: int
    help: str
    max: int
    min: int
    name: str
    text: bytes
    unit: str
    value: int
    def __init__(self, name: _Optional[str] = ..., value: _Optional[int] = ..., default_value: _Optional[int] = ..., min: _Optional[int] = ..., max: _Optional[int] = ..., unit: _Optional[str] = ..., help: _Optional[str] = ..., text: _Optional[bytes] = ...) -> None: ...

class ConfigGet(_message.Message):
    __slots__ = ["name"]
    NAME_FIELD_NUMBER: _ClassVar[int]
    name: str
    def __init__(self, name: _Optional[str] = ...) -> None: ...

class ConfigGetResult(_message.Message):
    __slots__ = ["entry"]
    ENTRY_FIELD_NUMBER: _ClassVar[int]
    entry: ConfigEntry
    def __init__(self, entry: _Optional[_Union[ConfigEntry, _Mapping]] = ...) -> None: ...

class ConfigList(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class ConfigListResult(_message.Message):
    __slots__ = ["entries"]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    entries: _containers.RepeatedCompositeFieldContainer[ConfigEntry]
    def __init__(self, entries: _Optional[_Iterable[_Union[ConfigEntry, _Mapping]]] = ...) -> None: ...

class ConfigSet(_message.Message):
    __slots__ = ["at_bootstrap", "name", "text", "value"]
    AT_BOOTSTRAP_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    at_bootstrap: bool
    name: str
    text: bytes
    value: int
    def __init__(self, name: _Optional[str] = ..., value: _Optional[int] = ..., at_bootstrap: _Optional[bool] = ..., text: _Optional[bytes] = ...) -> None: ...

class ConfigSetResult(_message.Message):
    __slots__ = ["previous", "previous_text"]
    PREVIOUS_FIELD_NUMBER: _ClassVar[int]
    PREVIOUS_TEXT_FIELD_NUMBER: _ClassVar[int]
    previous: int
    previous_text: bytes
    def __init__(self, previous: _Optional[int] = ..., previous_text: _Optional[bytes] = ...) -> None: ...

class Content(_message.Message):
    __slots__ = ["elements", "fields", "is_json", "members", "stream", "type", "value"]
    ELEMENTS_FIELD_NUMBER: _ClassVar[int]
    FIELDS_FIELD_NUMBER: _ClassVar[int]
    IS_JSON_FIELD_NUMBER: _ClassVar[int]
    MEMBERS_FIELD_NUMBER: _ClassVar[int]
    STREAM_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    elements: _containers.RepeatedScalarFieldContainer[bytes]
    fields: _containers.RepeatedCompositeFieldContainer[FieldContent]
    is_json: bool
    members: _containers.RepeatedCompositeFieldContainer[ZSetMember]
    stream: StreamContent
    type: Type
    value: bytes
    def __init__(self, type: _Optional[_Union[Type, str]] = ..., value: _Optional[bytes] = ..., fields: _Optional[_Iterable[_Union[FieldContent, _Mapping]]] = ..., elements: _Optional[_Iterable[bytes]] = ..., members: _Optional[_Iterable[_Union[ZSetMember, _Mapping]]] = ..., stream: _Optional[_Union[StreamContent, _Mapping]] = ..., is_json: _Optional[bool] = ...) -> None: ...

class Copy(_message.Message):
    __slots__ = ["if_absent", "keep_life", "key", "to"]
    IF_ABSENT_FIELD_NUMBER: _ClassVar[int]
    KEEP_LIFE_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    TO_FIELD_NUMBER: _ClassVar[int]
    if_absent: bool
    keep_life: bool
    key: bytes
    to: bytes
    def __init__(self, key: _Optional[bytes] = ..., to: _Optional[bytes] = ..., if_absent: _Optional[bool] = ..., keep_life: _Optional[bool] = ...) -> None: ...

class Count(_message.Message):
    __slots__ = ["at_revision", "permitted_only", "range"]
    AT_REVISION_FIELD_NUMBER: _ClassVar[int]
    PERMITTED_ONLY_FIELD_NUMBER: _ClassVar[int]
    RANGE_FIELD_NUMBER: _ClassVar[int]
    at_revision: int
    permitted_only: bool
    range: KeyRange
    def __init__(self, range: _Optional[_Union[KeyRange, _Mapping]] = ..., at_revision: _Optional[int] = ..., permitted_only: _Optional[bool] = ...) -> None: ...

class CountResult(_message.Message):
    __slots__ = ["count", "outcomes"]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    OUTCOMES_FIELD_NUMBER: _ClassVar[int]
    count: int
    outcomes: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, count: _Optional[int] = ..., outcomes: _Optional[_Iterable[int]] = ...) -> None: ...

class CounterAdd(_message.Message):
    __slots__ = ["decrement", "delta", "if_present", "increment", "initial", "key", "max", "min", "ttl_ms"]
    DECREMENT_FIELD_NUMBER: _ClassVar[int]
    DELTA_FIELD_NUMBER: _ClassVar[int]
    IF_PRESENT_FIELD_NUMBER: _ClassVar[int]
    INCREMENT_FIELD_NUMBER: _ClassVar[int]
    INITIAL_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    MAX_FIELD_NUMBER: _ClassVar[int]
    MIN_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    decrement: int
    delta: int
    if_present: bool
    increment: int
    initial: int
    key: bytes
    max: Int64Bound
    min: Int64Bound
    ttl_ms: int
    def __init__(self, key: _Optional[bytes] = ..., delta: _Optional[int] = ..., min: _Optional[_Union[Int64Bound, _Mapping]] = ..., max: _Optional[_Union[Int64Bound, _Mapping]] = ..., initial: _Optional[int] = ..., ttl_ms: _Optional[int] = ..., if_present: _Optional[bool] = ..., increment: _Optional[int] = ..., decrement: _Optional[int] = ...) -> None: ...

class CounterGet(_message.Message):
    __slots__ = ["at_revision", "key"]
    AT_REVISION_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    at_revision: int
    key: bytes
    def __init__(self, key: _Optional[bytes] = ..., at_revision: _Optional[int] = ...) -> None: ...

class CounterResult(_message.Message):
    __slots__ = ["value"]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    value: int
    def __init__(self, value: _Optional[int] = ...) -> None: ...

class CounterSet(_message.Message):
    __slots__ = ["key", "value"]
    KEY_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    key: bytes
    value: int
    def __init__(self, key: _Optional[bytes] = ..., value: _Optional[int] = ...) -> None: ...

class Credit(_message.Message):
    __slots__ = ["bytes", "id"]
    BYTES_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    bytes: int
    id: int
    def __init__(self, id: _Optional[int] = ..., bytes: _Optional[int] = ...) -> None: ...

class DatabaseSwap(_message.Message):
    __slots__ = ["first", "second"]
    FIRST_FIELD_NUMBER: _ClassVar[int]
    SECOND_FIELD_NUMBER: _ClassVar[int]
    first: int
    second: int
    def __init__(self, first: _Optional[int] = ..., second: _Optional[int] = ...) -> None: ...

class DecimalAdd(_message.Message):
    __slots__ = ["delta", "field", "key"]
    DELTA_FIELD_NUMBER: _ClassVar[int]
    FIELD_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    delta: bytes
    field: bytes
    key: bytes
    def __init__(self, key: _Optional[bytes] = ..., delta: _Optional[bytes] = ..., field: _Optional[bytes] = ...) -> None: ...

class Delete(_message.Message):
    __slots__ = ["gradual", "keep_protected", "keys", "limit", "only_asks", "ranges", "return_previous"]
    GRADUAL_FIELD_NUMBER: _ClassVar[int]
    KEEP_PROTECTED_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    ONLY_ASKS_FIELD_NUMBER: _ClassVar[int]
    RANGES_FIELD_NUMBER: _ClassVar[int]
    RETURN_PREVIOUS_FIELD_NUMBER: _ClassVar[int]
    gradual: bool
    keep_protected: bool
    keys: _containers.RepeatedScalarFieldContainer[bytes]
    limit: int
    only_asks: bool
    ranges: _containers.RepeatedCompositeFieldContainer[KeyRange]
    return_previous: bool
    def __init__(self, keys: _Optional[_Iterable[bytes]] = ..., ranges: _Optional[_Iterable[_Union[KeyRange, _Mapping]]] = ..., return_previous: _Optional[bool] = ..., limit: _Optional[int] = ..., keep_protected: _Optional[bool] = ..., gradual: _Optional[bool] = ..., only_asks: _Optional[bool] = ...) -> None: ...

class DeleteResult(_message.Message):
    __slots__ = ["deleted", "in_progress", "previous"]
    DELETED_FIELD_NUMBER: _ClassVar[int]
    IN_PROGRESS_FIELD_NUMBER: _ClassVar[int]
    PREVIOUS_FIELD_NUMBER: _ClassVar[int]
    deleted: int
    in_progress: bool
    previous: _containers.RepeatedCompositeFieldContainer[KeyValue]
    def __init__(self, deleted: _Optional[int] = ..., previous: _Optional[_Iterable[_Union[KeyValue, _Mapping]]] = ..., in_progress: _Optional[bool] = ...) -> None: ...

class Digest(_message.Message):
    __slots__ = ["at_revision", "range"]
    AT_REVISION_FIELD_NUMBER: _ClassVar[int]
    RANGE_FIELD_NUMBER: _ClassVar[int]
    at_revision: int
    range: KeyRange
    def __init__(self, range: _Optional[_Union[KeyRange, _Mapping]] = ..., at_revision: _Optional[int] = ...) -> None: ...

class DigestResult(_message.Message):
    __slots__ = ["hash", "keys", "oldest_revision", "revision"]
    HASH_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    OLDEST_REVISION_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    hash: int
    keys: int
    oldest_revision: int
    revision: int
    def __init__(self, hash: _Optional[int] = ..., keys: _Optional[int] = ..., revision: _Optional[int] = ..., oldest_revision: _Optional[int] = ...) -> None: ...

class DoneResult(_message.Message):
    __slots__ = ["done", "kv"]
    DONE_FIELD_NUMBER: _ClassVar[int]
    KV_FIELD_NUMBER: _ClassVar[int]
    done: bool
    kv: KeyValue
    def __init__(self, done: _Optional[bool] = ..., kv: _Optional[_Union[KeyValue, _Mapping]] = ...) -> None: ...

class Dump(_message.Message):
    __slots__ = ["key"]
    KEY_FIELD_NUMBER: _ClassVar[int]
    key: bytes
    def __init__(self, key: _Optional[bytes] = ...) -> None: ...

class ElementsResult(_message.Message):
    __slots__ = ["cursor", "elements", "key", "more", "rest", "stored"]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    ELEMENTS_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    MORE_FIELD_NUMBER: _ClassVar[int]
    REST_FIELD_NUMBER: _ClassVar[int]
    STORED_FIELD_NUMBER: _ClassVar[int]
    cursor: bytes
    elements: _containers.RepeatedScalarFieldContainer[bytes]
    key: bytes
    more: bool
    rest: int
    stored: int
    def __init__(self, elements: _Optional[_Iterable[bytes]] = ..., more: _Optional[bool] = ..., cursor: _Optional[bytes] = ..., stored: _Optional[int] = ..., key: _Optional[bytes] = ..., rest: _Optional[int] = ...) -> None: ...

class Event(_message.Message):
    __slots__ = ["elements", "entries", "fields", "kind", "kv", "members", "previous", "removed", "removed_ids", "replaced"]
    ELEMENTS_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    FIELDS_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    KV_FIELD_NUMBER: _ClassVar[int]
    MEMBERS_FIELD_NUMBER: _ClassVar[int]
    PREVIOUS_FIELD_NUMBER: _ClassVar[int]
    REMOVED_FIELD_NUMBER: _ClassVar[int]
    REMOVED_IDS_FIELD_NUMBER: _ClassVar[int]
    REPLACED_FIELD_NUMBER: _ClassVar[int]
    elements: _containers.RepeatedScalarFieldContainer[bytes]
    entries: _containers.RepeatedCompositeFieldContainer[StreamEntry]
    fields: _containers.RepeatedCompositeFieldContainer[HashField]
    kind: EventKind
    kv: KeyValue
    members: _containers.RepeatedCompositeFieldContainer[ZSetMember]
    previous: KeyValue
    removed: _containers.RepeatedScalarFieldContainer[bytes]
    removed_ids: _containers.RepeatedCompositeFieldContainer[StreamId]
    replaced: bool
    def __init__(self, kind: _Optional[_Union[EventKind, str]] = ..., kv: _Optional[_Union[KeyValue, _Mapping]] = ..., previous: _Optional[_Union[KeyValue, _Mapping]] = ..., fields: _Optional[_Iterable[_Union[HashField, _Mapping]]] = ..., elements: _Optional[_Iterable[bytes]] = ..., members: _Optional[_Iterable[_Union[ZSetMember, _Mapping]]] = ..., removed: _Optional[_Iterable[bytes]] = ..., replaced: _Optional[bool] = ..., entries: _Optional[_Iterable[_Union[StreamEntry, _Mapping]]] = ..., removed_ids: _Optional[_Iterable[_Union[StreamId, _Mapping]]] = ...) -> None: ...

class Exists(_message.Message):
    __slots__ = ["at_revision", "keys"]
    AT_REVISION_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    at_revision: int
    keys: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, keys: _Optional[_Iterable[bytes]] = ..., at_revision: _Optional[int] = ...) -> None: ...

class ExistsResult(_message.Message):
    __slots__ = ["count", "present"]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    PRESENT_FIELD_NUMBER: _ClassVar[int]
    count: int
    present: _containers.RepeatedScalarFieldContainer[bool]
    def __init__(self, count: _Optional[int] = ..., present: _Optional[_Iterable[bool]] = ...) -> None: ...

class Expire(_message.Message):
    __slots__ = ["if_earlier", "if_ending", "if_endless", "if_later", "if_unprotected", "key", "lease_id", "persist", "return_value", "ttl_ms", "until_ms"]
    IF_EARLIER_FIELD_NUMBER: _ClassVar[int]
    IF_ENDING_FIELD_NUMBER: _ClassVar[int]
    IF_ENDLESS_FIELD_NUMBER: _ClassVar[int]
    IF_LATER_FIELD_NUMBER: _ClassVar[int]
    IF_UNPROTECTED_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LEASE_ID_FIELD_NUMBER: _ClassVar[int]
    PERSIST_FIELD_NUMBER: _ClassVar[int]
    RETURN_VALUE_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    if_earlier: bool
    if_ending: bool
    if_endless: bool
    if_later: bool
    if_unprotected: bool
    key: bytes
    lease_id: int
    persist: bool
    return_value: bool
    ttl_ms: int
    until_ms: int
    def __init__(self, key: _Optional[bytes] = ..., ttl_ms: _Optional[int] = ..., lease_id: _Optional[int] = ..., persist: _Optional[bool] = ..., until_ms: _Optional[int] = ..., if_endless: _Optional[bool] = ..., if_ending: _Optional[bool] = ..., if_later: _Optional[bool] = ..., if_earlier: _Optional[bool] = ..., if_unprotected: _Optional[bool] = ..., return_value: _Optional[bool] = ...) -> None: ...

class FieldContent(_message.Message):
    __slots__ = ["name", "until_ms", "value"]
    NAME_FIELD_NUMBER: _ClassVar[int]
    UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    name: bytes
    until_ms: int
    value: bytes
    def __init__(self, name: _Optional[bytes] = ..., value: _Optional[bytes] = ..., until_ms: _Optional[int] = ...) -> None: ...

class GeoAdd(_message.Message):
    __slots__ = ["if_absent", "if_present", "key", "places"]
    IF_ABSENT_FIELD_NUMBER: _ClassVar[int]
    IF_PRESENT_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    PLACES_FIELD_NUMBER: _ClassVar[int]
    if_absent: bool
    if_present: bool
    key: bytes
    places: _containers.RepeatedCompositeFieldContainer[GeoPlace]
    def __init__(self, key: _Optional[bytes] = ..., places: _Optional[_Iterable[_Union[GeoPlace, _Mapping]]] = ..., if_absent: _Optional[bool] = ..., if_present: _Optional[bool] = ...) -> None: ...

class GeoGet(_message.Message):
    __slots__ = ["at_revision", "key", "members"]
    AT_REVISION_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    MEMBERS_FIELD_NUMBER: _ClassVar[int]
    at_revision: int
    key: bytes
    members: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, key: _Optional[bytes] = ..., members: _Optional[_Iterable[bytes]] = ..., at_revision: _Optional[int] = ...) -> None: ...

class GeoPlace(_message.Message):
    __slots__ = ["distance", "latitude", "longitude", "member", "score"]
    DISTANCE_FIELD_NUMBER: _ClassVar[int]
    LATITUDE_FIELD_NUMBER: _ClassVar[int]
    LONGITUDE_FIELD_NUMBER: _ClassVar[int]
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    SCORE_FIELD_NUMBER: _ClassVar[int]
    distance: float
    latitude: float
    longitude: float
    member: bytes
    score: float
    def __init__(self, member: _Optional[bytes] = ..., longitude: _Optional[float] = ..., latitude: _Optional[float] = ..., distance: _Optional[float] = ..., score: _Optional[float] = ...) -> None: ...

class GeoResult(_message.Message):
    __slots__ = ["places", "stored"]
    PLACES_FIELD_NUMBER: _ClassVar[int]
    STORED_FIELD_NUMBER: _ClassVar[int]
    places: _containers.RepeatedCompositeFieldContainer[GeoPlace]
    stored: int
    def __init__(self, places: _Optional[_Iterable[_Union[GeoPlace, _Mapping]]] = ..., stored: _Optional[int] = ...) -> None: ...

class GeoSearch(_message.Message):
    __slots__ = ["any", "from_member", "from_radius", "height", "in_box", "key", "latitude", "limit", "longitude", "order", "radius", "store", "store_distances", "unit_m", "width"]
    ANY_FIELD_NUMBER: _ClassVar[int]
    FROM_MEMBER_FIELD_NUMBER: _ClassVar[int]
    FROM_RADIUS_FIELD_NUMBER: _ClassVar[int]
    HEIGHT_FIELD_NUMBER: _ClassVar[int]
    IN_BOX_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LATITUDE_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    LONGITUDE_FIELD_NUMBER: _ClassVar[int]
    ORDER_FIELD_NUMBER: _ClassVar[int]
    RADIUS_FIELD_NUMBER: _ClassVar[int]
    STORE_DISTANCES_FIELD_NUMBER: _ClassVar[int]
    STORE_FIELD_NUMBER: _ClassVar[int]
    UNIT_M_FIELD_NUMBER: _ClassVar[int]
    WIDTH_FIELD_NUMBER: _ClassVar[int]
    any: bool
    from_member: bytes
    from_radius: bool
    height: float
    in_box: bool
    key: bytes
    latitude: float
    limit: int
    longitude: float
    order: GeoOrder
    radius: float
    store: bytes
    store_distances: bool
    unit_m: float
    width: float
    def __init__(self, key: _Optional[bytes] = ..., longitude: _Optional[float] = ..., latitude: _Optional[float] = ..., from_member: _Optional[bytes] = ..., radius: _Optional[float] = ..., in_box: _Optional[bool] = ..., width: _Optional[float] = ..., height: _Optional[float] = ..., unit_m: _Optional[float] = ..., order: _Optional[_Union[GeoOrder, str]] = ..., limit: _Optional[int] = ..., any: _Optional[bool] = ..., store: _Optional[bytes] = ..., store_distances: _Optional[bool] = ..., from_radius: _Optional[bool] = ...) -> None: ...

class Get(_message.Message):
    __slots__ = ["at_revision", "key"]
    AT_REVISION_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    at_revision: int
    key: bytes
    def __init__(self, key: _Optional[bytes] = ..., at_revision: _Optional[int] = ...) -> None: ...

class GetDel(_message.Message):
    __slots__ = ["key"]
    KEY_FIELD_NUMBER: _ClassVar[int]
    key: bytes
    def __init__(self, key: _Optional[bytes] = ...) -> None: ...

class GetMany(_message.Message):
    __slots__ = ["at_revision", "keys"]
    AT_REVISION_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    at_revision: int
    keys: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, keys: _Optional[_Iterable[bytes]] = ..., at_revision: _Optional[int] = ...) -> None: ...

class GetRange(_message.Message):
    __slots__ = ["at_revision", "first", "key", "last", "skip_holes"]
    AT_REVISION_FIELD_NUMBER: _ClassVar[int]
    FIRST_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LAST_FIELD_NUMBER: _ClassVar[int]
    SKIP_HOLES_FIELD_NUMBER: _ClassVar[int]
    at_revision: int
    first: int
    key: bytes
    last: int
    skip_holes: bool
    def __init__(self, key: _Optional[bytes] = ..., first: _Optional[int] = ..., last: _Optional[int] = ..., at_revision: _Optional[int] = ..., skip_holes: _Optional[bool] = ...) -> None: ...

class GetRangeResult(_message.Message):
    __slots__ = ["offsets", "pieces", "value"]
    OFFSETS_FIELD_NUMBER: _ClassVar[int]
    PIECES_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    offsets: _containers.RepeatedScalarFieldContainer[int]
    pieces: _containers.RepeatedScalarFieldContainer[bytes]
    value: bytes
    def __init__(self, value: _Optional[bytes] = ..., pieces: _Optional[_Iterable[bytes]] = ..., offsets: _Optional[_Iterable[int]] = ...) -> None: ...

class GetResult(_message.Message):
    __slots__ = ["kv"]
    KV_FIELD_NUMBER: _ClassVar[int]
    kv: KeyValue
    def __init__(self, kv: _Optional[_Union[KeyValue, _Mapping]] = ...) -> None: ...

class GetSet(_message.Message):
    __slots__ = ["key", "value"]
    KEY_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    key: bytes
    value: bytes
    def __init__(self, key: _Optional[bytes] = ..., value: _Optional[bytes] = ...) -> None: ...

class Goodbye(_message.Message):
    __slots__ = ["code", "leader_address", "message"]
    CODE_FIELD_NUMBER: _ClassVar[int]
    LEADER_ADDRESS_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    code: Code
    leader_address: str
    message: str
    def __init__(self, code: _Optional[_Union[Code, str]] = ..., message: _Optional[str] = ..., leader_address: _Optional[str] = ...) -> None: ...

class Grant(_message.Message):
    __slots__ = ["range", "read", "topics", "write"]
    RANGE_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    TOPICS_FIELD_NUMBER: _ClassVar[int]
    WRITE_FIELD_NUMBER: _ClassVar[int]
    range: KeyRange
    read: bool
    topics: bool
    write: bool
    def __init__(self, range: _Optional[_Union[KeyRange, _Mapping]] = ..., topics: _Optional[bool] = ..., read: _Optional[bool] = ..., write: _Optional[bool] = ...) -> None: ...

class GrantChange(_message.Message):
    __slots__ = ["clear_keys", "clear_topics", "grant", "revoke"]
    CLEAR_KEYS_FIELD_NUMBER: _ClassVar[int]
    CLEAR_TOPICS_FIELD_NUMBER: _ClassVar[int]
    GRANT_FIELD_NUMBER: _ClassVar[int]
    REVOKE_FIELD_NUMBER: _ClassVar[int]
    clear_keys: bool
    clear_topics: bool
    grant: _containers.RepeatedCompositeFieldContainer[Grant]
    revoke: _containers.RepeatedCompositeFieldContainer[Grant]
    def __init__(self, clear_keys: _Optional[bool] = ..., clear_topics: _Optional[bool] = ..., revoke: _Optional[_Iterable[_Union[Grant, _Mapping]]] = ..., grant: _Optional[_Iterable[_Union[Grant, _Mapping]]] = ...) -> None: ...

class GroupAck(_message.Message):
    __slots__ = ["group", "ids", "key"]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    IDS_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    group: bytes
    ids: _containers.RepeatedCompositeFieldContainer[StreamId]
    key: bytes
    def __init__(self, key: _Optional[bytes] = ..., group: _Optional[bytes] = ..., ids: _Optional[_Iterable[_Union[StreamId, _Mapping]]] = ...) -> None: ...

class GroupClaim(_message.Message):
    __slots__ = ["consumer", "delivered_ms", "deliveries", "force", "group", "idle_ms", "ids", "ids_only", "key", "last_id", "min_idle_ms", "scan", "start"]
    CONSUMER_FIELD_NUMBER: _ClassVar[int]
    DELIVERED_MS_FIELD_NUMBER: _ClassVar[int]
    DELIVERIES_FIELD_NUMBER: _ClassVar[int]
    FORCE_FIELD_NUMBER: _ClassVar[int]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    IDLE_MS_FIELD_NUMBER: _ClassVar[int]
    IDS_FIELD_NUMBER: _ClassVar[int]
    IDS_ONLY_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LAST_ID_FIELD_NUMBER: _ClassVar[int]
    MIN_IDLE_MS_FIELD_NUMBER: _ClassVar[int]
    SCAN_FIELD_NUMBER: _ClassVar[int]
    START_FIELD_NUMBER: _ClassVar[int]
    consumer: bytes
    delivered_ms: int
    deliveries: int
    force: bool
    group: bytes
    idle_ms: int
    ids: _containers.RepeatedCompositeFieldContainer[StreamId]
    ids_only: bool
    key: bytes
    last_id: StreamId
    min_idle_ms: int
    scan: int
    start: StreamId
    def __init__(self, key: _Optional[bytes] = ..., group: _Optional[bytes] = ..., consumer: _Optional[bytes] = ..., min_idle_ms: _Optional[int] = ..., ids: _Optional[_Iterable[_Union[StreamId, _Mapping]]] = ..., scan: _Optional[int] = ..., start: _Optional[_Union[StreamId, _Mapping]] = ..., ids_only: _Optional[bool] = ..., idle_ms: _Optional[int] = ..., delivered_ms: _Optional[int] = ..., deliveries: _Optional[int] = ..., force: _Optional[bool] = ..., last_id: _Optional[_Union[StreamId, _Mapping]] = ...) -> None: ...

class GroupClaimResult(_message.Message):
    __slots__ = ["deleted", "entries", "next"]
    DELETED_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    deleted: _containers.RepeatedCompositeFieldContainer[StreamId]
    entries: _containers.RepeatedCompositeFieldContainer[StreamEntry]
    next: StreamId
    def __init__(self, entries: _Optional[_Iterable[_Union[StreamEntry, _Mapping]]] = ..., deleted: _Optional[_Iterable[_Union[StreamId, _Mapping]]] = ..., next: _Optional[_Union[StreamId, _Mapping]] = ...) -> None: ...

class GroupConsumer(_message.Message):
    __slots__ = ["consumer", "group", "key", "remove"]
    CONSUMER_FIELD_NUMBER: _ClassVar[int]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    REMOVE_FIELD_NUMBER: _ClassVar[int]
    consumer: bytes
    group: bytes
    key: bytes
    remove: bool
    def __init__(self, key: _Optional[bytes] = ..., group: _Optional[bytes] = ..., consumer: _Optional[bytes] = ..., remove: _Optional[bool] = ...) -> None: ...

class GroupPending(_message.Message):
    __slots__ = ["consumer", "group", "key", "limit", "max", "min", "min_idle_ms", "summary"]
    CONSUMER_FIELD_NUMBER: _ClassVar[int]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    MAX_FIELD_NUMBER: _ClassVar[int]
    MIN_FIELD_NUMBER: _ClassVar[int]
    MIN_IDLE_MS_FIELD_NUMBER: _ClassVar[int]
    SUMMARY_FIELD_NUMBER: _ClassVar[int]
    consumer: bytes
    group: bytes
    key: bytes
    limit: int
    max: StreamId
    min: StreamId
    min_idle_ms: int
    summary: bool
    def __init__(self, key: _Optional[bytes] = ..., group: _Optional[bytes] = ..., summary: _Optional[bool] = ..., min: _Optional[_Union[StreamId, _Mapping]] = ..., max: _Optional[_Union[StreamId, _Mapping]] = ..., limit: _Optional[int] = ..., min_idle_ms: _Optional[int] = ..., consumer: _Optional[bytes] = ...) -> None: ...

class GroupPendingResult(_message.Message):
    __slots__ = ["consumers", "count", "max", "min", "next", "now_ms", "pending"]
    CONSUMERS_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    MAX_FIELD_NUMBER: _ClassVar[int]
    MIN_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    NOW_MS_FIELD_NUMBER: _ClassVar[int]
    PENDING_FIELD_NUMBER: _ClassVar[int]
    consumers: _containers.RepeatedCompositeFieldContainer[StreamConsumer]
    count: int
    max: StreamId
    min: StreamId
    next: StreamId
    now_ms: int
    pending: _containers.RepeatedCompositeFieldContainer[StreamPending]
    def __init__(self, pending: _Optional[_Iterable[_Union[StreamPending, _Mapping]]] = ..., next: _Optional[_Union[StreamId, _Mapping]] = ..., now_ms: _Optional[int] = ..., count: _Optional[int] = ..., min: _Optional[_Union[StreamId, _Mapping]] = ..., max: _Optional[_Union[StreamId, _Mapping]] = ..., consumers: _Optional[_Iterable[_Union[StreamConsumer, _Mapping]]] = ...) -> None: ...

class GroupRead(_message.Message):
    __slots__ = ["block_ms", "consumer", "group", "keys", "limit", "no_ack", "positions"]
    BLOCK_MS_FIELD_NUMBER: _ClassVar[int]
    CONSUMER_FIELD_NUMBER: _ClassVar[int]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    NO_ACK_FIELD_NUMBER: _ClassVar[int]
    POSITIONS_FIELD_NUMBER: _ClassVar[int]
    block_ms: int
    consumer: bytes
    group: bytes
    keys: _containers.RepeatedScalarFieldContainer[bytes]
    limit: int
    no_ack: bool
    positions: _containers.RepeatedCompositeFieldContainer[StreamPosition]
    def __init__(self, keys: _Optional[_Iterable[bytes]] = ..., positions: _Optional[_Iterable[_Union[StreamPosition, _Mapping]]] = ..., group: _Optional[bytes] = ..., consumer: _Optional[bytes] = ..., limit: _Optional[int] = ..., no_ack: _Optional[bool] = ..., block_ms: _Optional[int] = ...) -> None: ...

class GroupSet(_message.Message):
    __slots__ = ["action", "at_end", "create_stream", "entries_read", "group", "key", "last_id"]
    ACTION_FIELD_NUMBER: _ClassVar[int]
    AT_END_FIELD_NUMBER: _ClassVar[int]
    CREATE_STREAM_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_READ_FIELD_NUMBER: _ClassVar[int]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LAST_ID_FIELD_NUMBER: _ClassVar[int]
    action: GroupAction
    at_end: bool
    create_stream: bool
    entries_read: int
    group: bytes
    key: bytes
    last_id: StreamId
    def __init__(self, key: _Optional[bytes] = ..., group: _Optional[bytes] = ..., action: _Optional[_Union[GroupAction, str]] = ..., last_id: _Optional[_Union[StreamId, _Mapping]] = ..., at_end: _Optional[bool] = ..., entries_read: _Optional[int] = ..., create_stream: _Optional[bool] = ...) -> None: ...

class HashAdd(_message.Message):
    __slots__ = ["delta", "field", "key"]
    DELTA_FIELD_NUMBER: _ClassVar[int]
    FIELD_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    delta: int
    field: bytes
    key: bytes
    def __init__(self, key: _Optional[bytes] = ..., field: _Optional[bytes] = ..., delta: _Optional[int] = ...) -> None: ...

class HashDelete(_message.Message):
    __slots__ = ["each", "fields", "key"]
    EACH_FIELD_NUMBER: _ClassVar[int]
    FIELDS_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    each: bool
    fields: _containers.RepeatedScalarFieldContainer[bytes]
    key: bytes
    def __init__(self, key: _Optional[bytes] = ..., fields: _Optional[_Iterable[bytes]] = ..., each: _Optional[bool] = ...) -> None: ...

class HashExists(_message.Message):
    __slots__ = ["at_revision", "fields", "key"]
    AT_REVISION_FIELD_NUMBER: _ClassVar[int]
    FIELDS_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    at_revision: int
    fields: _containers.RepeatedScalarFieldContainer[bytes]
    key: bytes
    def __init__(self, key: _Optional[bytes] = ..., fields: _Optional[_Iterable[bytes]] = ..., at_revision: _Optional[int] = ...) -> None: ...

class HashExpire(_message.Message):
    __slots__ = ["fields", "if_earlier", "if_ending", "if_endless", "if_later", "key", "ttl_ms", "until_ms"]
    FIELDS_FIELD_NUMBER: _ClassVar[int]
    IF_EARLIER_FIELD_NUMBER: _ClassVar[int]
    IF_ENDING_FIELD_NUMBER: _ClassVar[int]
    IF_ENDLESS_FIELD_NUMBER: _ClassVar[int]
    IF_LATER_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    fields: _containers.RepeatedScalarFieldContainer[bytes]
    if_earlier: bool
    if_ending: bool
    if_endless: bool
    if_later: bool
    key: bytes
    ttl_ms: int
    until_ms: int
    def __init__(self, key: _Optional[bytes] = ..., fields: _Optional[_Iterable[bytes]] = ..., ttl_ms: _Optional[int] = ..., until_ms: _Optional[int] = ..., if_endless: _Optional[bool] = ..., if_ending: _Optional[bool] = ..., if_later: _Optional[bool] = ..., if_earlier: _Optional[bool] = ...) -> None: ...

class HashField(_message.Message):
    __slots__ = ["name", "ttl_ms", "value"]
    NAME_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    name: bytes
    ttl_ms: int
    value: bytes
    def __init__(self, name: _Optional[bytes] = ..., value: _Optional[bytes] = ..., ttl_ms: _Optional[int] = ...) -> None: ...

class HashFieldsResult(_message.Message):
    __slots__ = ["cursor", "fields", "more", "rest"]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    FIELDS_FIELD_NUMBER: _ClassVar[int]
    MORE_FIELD_NUMBER: _ClassVar[int]
    REST_FIELD_NUMBER: _ClassVar[int]
    cursor: bytes
    fields: _containers.RepeatedCompositeFieldContainer[HashField]
    more: bool
    rest: int
    def __init__(self, fields: _Optional[_Iterable[_Union[HashField, _Mapping]]] = ..., more: _Optional[bool] = ..., cursor: _Optional[bytes] = ..., rest: _Optional[int] = ...) -> None: ...

class HashGet(_message.Message):
    __slots__ = ["at_revision", "fields", "key"]
    AT_REVISION_FIELD_NUMBER: _ClassVar[int]
    FIELDS_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    at_revision: int
    fields: _containers.RepeatedScalarFieldContainer[bytes]
    key: bytes
    def __init__(self, key: _Optional[bytes] = ..., fields: _Optional[_Iterable[bytes]] = ..., at_revision: _Optional[int] = ...) -> None: ...

class HashGetAll(_message.Message):
    __slots__ = ["at_revision", "key"]
    AT_REVISION_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    at_revision: int
    key: bytes
    def __init__(self, key: _Optional[bytes] = ..., at_revision: _Optional[int] = ...) -> None: ...

class HashGetResult(_message.Message):
    __slots__ = ["present", "values"]
    PRESENT_FIELD_NUMBER: _ClassVar[int]
    VALUES_FIELD_NUMBER: _ClassVar[int]
    present: _containers.RepeatedScalarFieldContainer[bool]
    values: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, present: _Optional[_Iterable[bool]] = ..., values: _Optional[_Iterable[bytes]] = ...) -> None: ...

class HashLen(_message.Message):
    __slots__ = ["at_revision", "key"]
    AT_REVISION_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    at_revision: int
    key: bytes
    def __init__(self, key: _Optional[bytes] = ..., at_revision: _Optional[int] = ...) -> None: ...

class HashNames(_message.Message):
    __slots__ = ["at_revision", "cursor", "key", "limit"]
    AT_REVISION_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    at_revision: int
    cursor: bytes
    key: bytes
    limit: int
    def __init__(self, key: _Optional[bytes] = ..., cursor: _Optional[bytes] = ..., limit: _Optional[int] = ..., at_revision: _Optional[int] = ...) -> None: ...

class HashRandom(_message.Message):
    __slots__ = ["count", "key", "repeats"]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    REPEATS_FIELD_NUMBER: _ClassVar[int]
    count: int
    key: bytes
    repeats: bool
    def __init__(self, key: _Optional[bytes] = ..., count: _Optional[int] = ..., repeats: _Optional[bool] = ...) -> None: ...

class HashScan(_message.Message):
    __slots__ = ["at_revision", "cursor", "key", "limit", "with_rest"]
    AT_REVISION_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    WITH_REST_FIELD_NUMBER: _ClassVar[int]
    at_revision: int
    cursor: bytes
    key: bytes
    limit: int
    with_rest: bool
    def __init__(self, key: _Optional[bytes] = ..., cursor: _Optional[bytes] = ..., limit: _Optional[int] = ..., at_revision: _Optional[int] = ..., with_rest: _Optional[bool] = ...) -> None: ...

class HashSet(_message.Message):
    __slots__ = ["fields", "if_absent", "if_present", "keep_ttl", "key"]
    FIELDS_FIELD_NUMBER: _ClassVar[int]
    IF_ABSENT_FIELD_NUMBER: _ClassVar[int]
    IF_PRESENT_FIELD_NUMBER: _ClassVar[int]
    KEEP_TTL_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    fields: _containers.RepeatedCompositeFieldContainer[HashField]
    if_absent: bool
    if_present: bool
    keep_ttl: bool
    key: bytes
    def __init__(self, key: _Optional[bytes] = ..., fields: _Optional[_Iterable[_Union[HashField, _Mapping]]] = ..., if_absent: _Optional[bool] = ..., if_present: _Optional[bool] = ..., keep_ttl: _Optional[bool] = ...) -> None: ...

class HashTtl(_message.Message):
    __slots__ = ["fields", "key", "until"]
    FIELDS_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    UNTIL_FIELD_NUMBER: _ClassVar[int]
    fields: _containers.RepeatedScalarFieldContainer[bytes]
    key: bytes
    until: bool
    def __init__(self, key: _Optional[bytes] = ..., fields: _Optional[_Iterable[bytes]] = ..., until: _Optional[bool] = ...) -> None: ...

class Hello(_message.Message):
    __slots__ = ["client_name", "login", "lz4", "protocol_version", "routes"]
    CLIENT_NAME_FIELD_NUMBER: _ClassVar[int]
    LOGIN_FIELD_NUMBER: _ClassVar[int]
    LZ4_FIELD_NUMBER: _ClassVar[int]
    PROTOCOL_VERSION_FIELD_NUMBER: _ClassVar[int]
    ROUTES_FIELD_NUMBER: _ClassVar[int]
    client_name: str
    login: Login
    lz4: bool
    protocol_version: int
    routes: bool
    def __init__(self, protocol_version: _Optional[int] = ..., client_name: _Optional[str] = ..., lz4: _Optional[bool] = ..., login: _Optional[_Union[Login, _Mapping]] = ..., routes: _Optional[bool] = ...) -> None: ...

class HelloReply(_message.Message):
    __slots__ = ["active_machine_version", "cluster_id", "code", "leader_address", "leader_id", "limits", "login", "lz4", "machine_version", "message", "node_id", "protocol_version", "restored_revision", "server_version", "shard", "shard_mode", "sharded_id"]
    ACTIVE_MACHINE_VERSION_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    CODE_FIELD_NUMBER: _ClassVar[int]
    LEADER_ADDRESS_FIELD_NUMBER: _ClassVar[int]
    LEADER_ID_FIELD_NUMBER: _ClassVar[int]
    LIMITS_FIELD_NUMBER: _ClassVar[int]
    LOGIN_FIELD_NUMBER: _ClassVar[int]
    LZ4_FIELD_NUMBER: _ClassVar[int]
    MACHINE_VERSION_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    PROTOCOL_VERSION_FIELD_NUMBER: _ClassVar[int]
    RESTORED_REVISION_FIELD_NUMBER: _ClassVar[int]
    SERVER_VERSION_FIELD_NUMBER: _ClassVar[int]
    SHARDED_ID_FIELD_NUMBER: _ClassVar[int]
    SHARD_FIELD_NUMBER: _ClassVar[int]
    SHARD_MODE_FIELD_NUMBER: _ClassVar[int]
    active_machine_version: int
    cluster_id: int
    code: Code
    leader_address: str
    leader_id: int
    limits: Limits
    login: LoginResult
    lz4: bool
    machine_version: int
    message: str
    node_id: int
    protocol_version: int
    restored_revision: int
    server_version: str
    shard: int
    shard_mode: ShardMode
    sharded_id: int
    def __init__(self, code: _Optional[_Union[Code, str]] = ..., message: _Optional[str] = ..., protocol_version: _Optional[int] = ..., cluster_id: _Optional[int] = ..., node_id: _Optional[int] = ..., leader_id: _Optional[int] = ..., leader_address: _Optional[str] = ..., lz4: _Optional[bool] = ..., limits: _Optional[_Union[Limits, _Mapping]] = ..., server_version: _Optional[str] = ..., machine_version: _Optional[int] = ..., active_machine_version: _Optional[int] = ..., login: _Optional[_Union[LoginResult, _Mapping]] = ..., shard_mode: _Optional[_Union[ShardMode, str]] = ..., shard: _Optional[int] = ..., sharded_id: _Optional[int] = ..., restored_revision: _Optional[int] = ...) -> None: ...

class Hint(_message.Message):
    __slots__ = ["group", "hll_fault", "json_column", "json_error", "json_line", "key", "leader_address", "leader_id", "limit", "limit_value", "missing", "newest_revision", "oldest_revision", "oldest_start_revision", "operation", "retry_after_ms", "shard", "slot"]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    HLL_FAULT_FIELD_NUMBER: _ClassVar[int]
    JSON_COLUMN_FIELD_NUMBER: _ClassVar[int]
    JSON_ERROR_FIELD_NUMBER: _ClassVar[int]
    JSON_LINE_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LEADER_ADDRESS_FIELD_NUMBER: _ClassVar[int]
    LEADER_ID_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    LIMIT_VALUE_FIELD_NUMBER: _ClassVar[int]
    MISSING_FIELD_NUMBER: _ClassVar[int]
    NEWEST_REVISION_FIELD_NUMBER: _ClassVar[int]
    OLDEST_REVISION_FIELD_NUMBER: _ClassVar[int]
    OLDEST_START_REVISION_FIELD_NUMBER: _ClassVar[int]
    OPERATION_FIELD_NUMBER: _ClassVar[int]
    RETRY_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    SHARD_FIELD_NUMBER: _ClassVar[int]
    SLOT_FIELD_NUMBER: _ClassVar[int]
    group: bytes
    hll_fault: HllFault
    json_column: int
    json_error: str
    json_line: int
    key: bytes
    leader_address: str
    leader_id: int
    limit: str
    limit_value: int
    missing: Missing
    newest_revision: int
    oldest_revision: int
    oldest_start_revision: int
    operation: int
    retry_after_ms: int
    shard: int
    slot: int
    def __init__(self, leader_address: _Optional[str] = ..., leader_id: _Optional[int] = ..., oldest_revision: _Optional[int] = ..., newest_revision: _Optional[int] = ..., limit: _Optional[str] = ..., limit_value: _Optional[int] = ..., operation: _Optional[int] = ..., retry_after_ms: _Optional[int] = ..., missing: _Optional[_Union[Missing, str]] = ..., oldest_start_revision: _Optional[int] = ..., key: _Optional[bytes] = ..., group: _Optional[bytes] = ..., hll_fault: _Optional[_Union[HllFault, str]] = ..., slot: _Optional[int] = ..., shard: _Optional[int] = ..., json_error: _Optional[str] = ..., json_line: _Optional[int] = ..., json_column: _Optional[int] = ...) -> None: ...

class HistoryHold(_message.Message):
    __slots__ = ["lasts_ms", "revision"]
    LASTS_MS_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    lasts_ms: int
    revision: int
    def __init__(self, revision: _Optional[int] = ..., lasts_ms: _Optional[int] = ...) -> None: ...

class HllAdd(_message.Message):
    __slots__ = ["elements", "key"]
    ELEMENTS_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    elements: _containers.RepeatedScalarFieldContainer[bytes]
    key: bytes
    def __init__(self, key: _Optional[bytes] = ..., elements: _Optional[_Iterable[bytes]] = ...) -> None: ...

class HllCount(_message.Message):
    __slots__ = ["at_revision", "keys"]
    AT_REVISION_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    at_revision: int
    keys: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, keys: _Optional[_Iterable[bytes]] = ..., at_revision: _Optional[int] = ...) -> None: ...

class HllMerge(_message.Message):
    __slots__ = ["key", "sources"]
    KEY_FIELD_NUMBER: _ClassVar[int]
    SOURCES_FIELD_NUMBER: _ClassVar[int]
    key: bytes
    sources: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, key: _Optional[bytes] = ..., sources: _Optional[_Iterable[bytes]] = ...) -> None: ...

class HomePrefixes(_message.Message):
    __slots__ = ["prefixes"]
    PREFIXES_FIELD_NUMBER: _ClassVar[int]
    prefixes: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, prefixes: _Optional[_Iterable[bytes]] = ...) -> None: ...

class HotKey(_message.Message):
    __slots__ = ["bytes_per_s", "error_per_s", "key", "reads_per_s", "work_us_per_s", "writes_per_s"]
    BYTES_PER_S_FIELD_NUMBER: _ClassVar[int]
    ERROR_PER_S_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    READS_PER_S_FIELD_NUMBER: _ClassVar[int]
    WORK_US_PER_S_FIELD_NUMBER: _ClassVar[int]
    WRITES_PER_S_FIELD_NUMBER: _ClassVar[int]
    bytes_per_s: float
    error_per_s: float
    key: KeyShown
    reads_per_s: float
    work_us_per_s: float
    writes_per_s: float
    def __init__(self, key: _Optional[_Union[KeyShown, _Mapping]] = ..., reads_per_s: _Optional[float] = ..., writes_per_s: _Optional[float] = ..., bytes_per_s: _Optional[float] = ..., work_us_per_s: _Optional[float] = ..., error_per_s: _Optional[float] = ...) -> None: ...

class Int64Bound(_message.Message):
    __slots__ = ["value"]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    value: int
    def __init__(self, value: _Optional[int] = ...) -> None: ...

class JsonEdit(_message.Message):
    __slots__ = ["key", "operation", "path", "start", "stop", "values"]
    class Operation(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = []
    ARRAPPEND: JsonEdit.Operation
    ARRINSERT: JsonEdit.Operation
    ARRPOP: JsonEdit.Operation
    ARRTRIM: JsonEdit.Operation
    CLEAR: JsonEdit.Operation
    DEL: JsonEdit.Operation
    KEY_FIELD_NUMBER: _ClassVar[int]
    MERGE: JsonEdit.Operation
    MSET: JsonEdit.Operation
    NUMINCRBY: JsonEdit.Operation
    NUMMULTBY: JsonEdit.Operation
    OPERATION_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    SET: JsonEdit.Operation
    SET_NX: JsonEdit.Operation
    SET_XX: JsonEdit.Operation
    START_FIELD_NUMBER: _ClassVar[int]
    STOP_FIELD_NUMBER: _ClassVar[int]
    STRAPPEND: JsonEdit.Operation
    TOGGLE: JsonEdit.Operation
    VALUES_FIELD_NUMBER: _ClassVar[int]
    key: bytes
    operation: JsonEdit.Operation
    path: bytes
    start: int
    stop: int
    values: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, key: _Optional[bytes] = ..., operation: _Optional[_Union[JsonEdit.Operation, str]] = ..., path: _Optional[bytes] = ..., values: _Optional[_Iterable[bytes]] = ..., start: _Optional[int] = ..., stop: _Optional[int] = ...) -> None: ...

class JsonRead(_message.Message):
    __slots__ = ["indent", "key", "newline", "operation", "paths", "space", "start", "stop", "value"]
    class Operation(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = []
    ARRINDEX: JsonRead.Operation
    ARRLEN: JsonRead.Operation
    GET: JsonRead.Operation
    INDENT_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    MATCHES: JsonRead.Operation
    MEMORY: JsonRead.Operation
    NEWLINE_FIELD_NUMBER: _ClassVar[int]
    OBJKEYS: JsonRead.Operation
    OBJLEN: JsonRead.Operation
    OPERATION_FIELD_NUMBER: _ClassVar[int]
    PATHS_FIELD_NUMBER: _ClassVar[int]
    RESP: JsonRead.Operation
    SPACE_FIELD_NUMBER: _ClassVar[int]
    START_FIELD_NUMBER: _ClassVar[int]
    STOP_FIELD_NUMBER: _ClassVar[int]
    STRLEN: JsonRead.Operation
    TYPE: JsonRead.Operation
    VALUE_FIELD_NUMBER: _ClassVar[int]
    indent: bytes
    key: bytes
    newline: bytes
    operation: JsonRead.Operation
    paths: _containers.RepeatedScalarFieldContainer[bytes]
    space: bytes
    start: int
    stop: int
    value: bytes
    def __init__(self, key: _Optional[bytes] = ..., operation: _Optional[_Union[JsonRead.Operation, str]] = ..., paths: _Optional[_Iterable[bytes]] = ..., value: _Optional[bytes] = ..., start: _Optional[int] = ..., stop: _Optional[int] = ..., indent: _Optional[bytes] = ..., newline: _Optional[bytes] = ..., space: _Optional[bytes] = ...) -> None: ...

class JsonResult(_message.Message):
    __slots__ = ["changed", "first_type", "json", "missing_path"]
    CHANGED_FIELD_NUMBER: _ClassVar[int]
    FIRST_TYPE_FIELD_NUMBER: _ClassVar[int]
    JSON_FIELD_NUMBER: _ClassVar[int]
    MISSING_PATH_FIELD_NUMBER: _ClassVar[int]
    changed: int
    first_type: str
    json: bytes
    missing_path: int
    def __init__(self, json: _Optional[bytes] = ..., changed: _Optional[int] = ..., first_type: _Optional[str] = ..., missing_path: _Optional[int] = ...) -> None: ...

class KeyGlob(_message.Message):
    __slots__ = ["offset", "text"]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    offset: int
    text: bytes
    def __init__(self, text: _Optional[bytes] = ..., offset: _Optional[int] = ...) -> None: ...

class KeyHistory(_message.Message):
    __slots__ = ["descending", "from_revision", "key", "limit", "to_revision"]
    DESCENDING_FIELD_NUMBER: _ClassVar[int]
    FROM_REVISION_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    TO_REVISION_FIELD_NUMBER: _ClassVar[int]
    descending: bool
    from_revision: int
    key: bytes
    limit: int
    to_revision: int
    def __init__(self, key: _Optional[bytes] = ..., from_revision: _Optional[int] = ..., to_revision: _Optional[int] = ..., limit: _Optional[int] = ..., descending: _Optional[bool] = ...) -> None: ...

class KeyHistoryResult(_message.Message):
    __slots__ = ["more", "versions"]
    MORE_FIELD_NUMBER: _ClassVar[int]
    VERSIONS_FIELD_NUMBER: _ClassVar[int]
    more: bool
    versions: _containers.RepeatedCompositeFieldContainer[KeyVersion]
    def __init__(self, versions: _Optional[_Iterable[_Union[KeyVersion, _Mapping]]] = ..., more: _Optional[bool] = ...) -> None: ...

class KeyRandom(_message.Message):
    __slots__ = ["ranges"]
    RANGES_FIELD_NUMBER: _ClassVar[int]
    ranges: _containers.RepeatedCompositeFieldContainer[KeyRange]
    def __init__(self, ranges: _Optional[_Iterable[_Union[KeyRange, _Mapping]]] = ...) -> None: ...

class KeyRange(_message.Message):
    __slots__ = ["end", "served_slots", "slots", "special", "start"]
    class Special(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = []
    ALL: KeyRange.Special
    END_FIELD_NUMBER: _ClassVar[int]
    FROM_KEY: KeyRange.Special
    NONE: KeyRange.Special
    PREFIX: KeyRange.Special
    SERVED_SLOTS_FIELD_NUMBER: _ClassVar[int]
    SLOTS_FIELD_NUMBER: _ClassVar[int]
    SPECIAL_FIELD_NUMBER: _ClassVar[int]
    START_FIELD_NUMBER: _ClassVar[int]
    end: bytes
    served_slots: bool
    slots: bytes
    special: KeyRange.Special
    start: bytes
    def __init__(self, start: _Optional[bytes] = ..., end: _Optional[bytes] = ..., special: _Optional[_Union[KeyRange.Special, str]] = ..., slots: _Optional[bytes] = ..., served_slots: _Optional[bool] = ...) -> None: ...

class KeyShown(_message.Message):
    __slots__ = ["end", "is_cut", "is_hidden", "is_prefix", "is_range", "is_topic", "key"]
    END_FIELD_NUMBER: _ClassVar[int]
    IS_CUT_FIELD_NUMBER: _ClassVar[int]
    IS_HIDDEN_FIELD_NUMBER: _ClassVar[int]
    IS_PREFIX_FIELD_NUMBER: _ClassVar[int]
    IS_RANGE_FIELD_NUMBER: _ClassVar[int]
    IS_TOPIC_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    end: bytes
    is_cut: bool
    is_hidden: bool
    is_prefix: bool
    is_range: bool
    is_topic: bool
    key: bytes
    def __init__(self, key: _Optional[bytes] = ..., end: _Optional[bytes] = ..., is_prefix: _Optional[bool] = ..., is_range: _Optional[bool] = ..., is_topic: _Optional[bool] = ..., is_cut: _Optional[bool] = ..., is_hidden: _Optional[bool] = ...) -> None: ...

class KeySize(_message.Message):
    __slots__ = ["key"]
    KEY_FIELD_NUMBER: _ClassVar[int]
    key: bytes
    def __init__(self, key: _Optional[bytes] = ...) -> None: ...

class KeyUse(_message.Message):
    __slots__ = ["frequency", "has_frequency", "idle_ms"]
    FREQUENCY_FIELD_NUMBER: _ClassVar[int]
    HAS_FREQUENCY_FIELD_NUMBER: _ClassVar[int]
    IDLE_MS_FIELD_NUMBER: _ClassVar[int]
    frequency: int
    has_frequency: bool
    idle_ms: int
    def __init__(self, idle_ms: _Optional[int] = ..., has_frequency: _Optional[bool] = ..., frequency: _Optional[int] = ...) -> None: ...

class KeyValue(_message.Message):
    __slots__ = ["counter", "create_revision", "elements", "expires_at_ms", "flags", "key", "lease_id", "mod_revision", "type", "value", "version"]
    COUNTER_FIELD_NUMBER: _ClassVar[int]
    CREATE_REVISION_FIELD_NUMBER: _ClassVar[int]
    ELEMENTS_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_AT_MS_FIELD_NUMBER: _ClassVar[int]
    FLAGS_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LEASE_ID_FIELD_NUMBER: _ClassVar[int]
    MOD_REVISION_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    counter: int
    create_revision: int
    elements: int
    expires_at_ms: int
    flags: int
    key: bytes
    lease_id: int
    mod_revision: int
    type: Type
    value: bytes
    version: int
    def __init__(self, key: _Optional[bytes] = ..., value: _Optional[bytes] = ..., type: _Optional[_Union[Type, str]] = ..., create_revision: _Optional[int] = ..., mod_revision: _Optional[int] = ..., version: _Optional[int] = ..., lease_id: _Optional[int] = ..., expires_at_ms: _Optional[int] = ..., counter: _Optional[int] = ..., elements: _Optional[int] = ..., flags: _Optional[int] = ...) -> None: ...

class KeyVersion(_message.Message):
    __slots__ = ["deleted", "kv", "unix_ms"]
    DELETED_FIELD_NUMBER: _ClassVar[int]
    KV_FIELD_NUMBER: _ClassVar[int]
    UNIX_MS_FIELD_NUMBER: _ClassVar[int]
    deleted: bool
    kv: KeyValue
    unix_ms: int
    def __init__(self, kv: _Optional[_Union[KeyValue, _Mapping]] = ..., deleted: _Optional[bool] = ..., unix_ms: _Optional[int] = ...) -> None: ...

class LeaderTransfer(_message.Message):
    __slots__ = ["node_id"]
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    node_id: int
    def __init__(self, node_id: _Optional[int] = ...) -> None: ...

class LeaseGrant(_message.Message):
    __slots__ = ["lease_id", "remaining_ms", "ttl_ms"]
    LEASE_ID_FIELD_NUMBER: _ClassVar[int]
    REMAINING_MS_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    lease_id: int
    remaining_ms: int
    ttl_ms: int
    def __init__(self, lease_id: _Optional[int] = ..., ttl_ms: _Optional[int] = ..., remaining_ms: _Optional[int] = ...) -> None: ...

class LeaseInfo(_message.Message):
    __slots__ = ["cursor", "lease_id", "limit", "with_keys"]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    LEASE_ID_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    WITH_KEYS_FIELD_NUMBER: _ClassVar[int]
    cursor: bytes
    lease_id: int
    limit: int
    with_keys: bool
    def __init__(self, lease_id: _Optional[int] = ..., with_keys: _Optional[bool] = ..., cursor: _Optional[bytes] = ..., limit: _Optional[int] = ...) -> None: ...

class LeaseInfoResult(_message.Message):
    __slots__ = ["hidden", "key_count", "keys", "lease_id", "more", "remaining_ms", "ttl_ms"]
    HIDDEN_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    KEY_COUNT_FIELD_NUMBER: _ClassVar[int]
    LEASE_ID_FIELD_NUMBER: _ClassVar[int]
    MORE_FIELD_NUMBER: _ClassVar[int]
    REMAINING_MS_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    hidden: bool
    key_count: int
    keys: _containers.RepeatedScalarFieldContainer[bytes]
    lease_id: int
    more: bool
    remaining_ms: int
    ttl_ms: int
    def __init__(self, lease_id: _Optional[int] = ..., ttl_ms: _Optional[int] = ..., remaining_ms: _Optional[int] = ..., keys: _Optional[_Iterable[bytes]] = ..., key_count: _Optional[int] = ..., more: _Optional[bool] = ..., hidden: _Optional[bool] = ...) -> None: ...

class LeaseKeepAlive(_message.Message):
    __slots__ = ["lease_ids"]
    LEASE_IDS_FIELD_NUMBER: _ClassVar[int]
    lease_ids: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, lease_ids: _Optional[_Iterable[int]] = ...) -> None: ...

class LeaseKeepAliveResult(_message.Message):
    __slots__ = ["leases"]
    LEASES_FIELD_NUMBER: _ClassVar[int]
    leases: _containers.RepeatedCompositeFieldContainer[LeaseResult]
    def __init__(self, leases: _Optional[_Iterable[_Union[LeaseResult, _Mapping]]] = ...) -> None: ...

class LeaseList(_message.Message):
    __slots__ = ["after_id", "limit"]
    AFTER_ID_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    after_id: int
    limit: int
    def __init__(self, after_id: _Optional[int] = ..., limit: _Optional[int] = ...) -> None: ...

class LeaseListResult(_message.Message):
    __slots__ = ["hidden", "last_id", "lease_ids", "more"]
    HIDDEN_FIELD_NUMBER: _ClassVar[int]
    LAST_ID_FIELD_NUMBER: _ClassVar[int]
    LEASE_IDS_FIELD_NUMBER: _ClassVar[int]
    MORE_FIELD_NUMBER: _ClassVar[int]
    hidden: bool
    last_id: int
    lease_ids: _containers.RepeatedScalarFieldContainer[int]
    more: bool
    def __init__(self, lease_ids: _Optional[_Iterable[int]] = ..., more: _Optional[bool] = ..., last_id: _Optional[int] = ..., hidden: _Optional[bool] = ...) -> None: ...

class LeaseResult(_message.Message):
    __slots__ = ["lease_id", "ttl_ms"]
    LEASE_ID_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    lease_id: int
    ttl_ms: int
    def __init__(self, lease_id: _Optional[int] = ..., ttl_ms: _Optional[int] = ...) -> None: ...

class LeaseRevoke(_message.Message):
    __slots__ = ["lease_id"]
    LEASE_ID_FIELD_NUMBER: _ClassVar[int]
    lease_id: int
    def __init__(self, lease_id: _Optional[int] = ...) -> None: ...

class Library(_message.Message):
    __slots__ = ["functions", "name", "text"]
    FUNCTIONS_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    functions: _containers.RepeatedCompositeFieldContainer[LibraryFunction]
    name: bytes
    text: bytes
    def __init__(self, name: _Optional[bytes] = ..., functions: _Optional[_Iterable[_Union[LibraryFunction, _Mapping]]] = ..., text: _Optional[bytes] = ...) -> None: ...

class LibraryDelete(_message.Message):
    __slots__ = ["all", "name"]
    ALL_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    all: bool
    name: bytes
    def __init__(self, name: _Optional[bytes] = ..., all: _Optional[bool] = ...) -> None: ...

class LibraryFunction(_message.Message):
    __slots__ = ["description", "flags", "has_description", "name"]
    DESCRIPTION_FIELD_NUMBER: _ClassVar[int]
    FLAGS_FIELD_NUMBER: _ClassVar[int]
    HAS_DESCRIPTION_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    description: bytes
    flags: _containers.RepeatedScalarFieldContainer[bytes]
    has_description: bool
    name: bytes
    def __init__(self, name: _Optional[bytes] = ..., description: _Optional[bytes] = ..., has_description: _Optional[bool] = ..., flags: _Optional[_Iterable[bytes]] = ...) -> None: ...

class LibraryList(_message.Message):
    __slots__ = ["pattern", "with_text"]
    PATTERN_FIELD_NUMBER: _ClassVar[int]
    WITH_TEXT_FIELD_NUMBER: _ClassVar[int]
    pattern: bytes
    with_text: bool
    def __init__(self, pattern: _Optional[bytes] = ..., with_text: _Optional[bool] = ...) -> None: ...

class LibraryListResult(_message.Message):
    __slots__ = ["libraries"]
    LIBRARIES_FIELD_NUMBER: _ClassVar[int]
    libraries: _containers.RepeatedCompositeFieldContainer[Library]
    def __init__(self, libraries: _Optional[_Iterable[_Union[Library, _Mapping]]] = ...) -> None: ...

class LibraryLoad(_message.Message):
    __slots__ = ["flush", "replace", "texts"]
    FLUSH_FIELD_NUMBER: _ClassVar[int]
    REPLACE_FIELD_NUMBER: _ClassVar[int]
    TEXTS_FIELD_NUMBER: _ClassVar[int]
    flush: bool
    replace: bool
    texts: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, texts: _Optional[_Iterable[bytes]] = ..., replace: _Optional[bool] = ..., flush: _Optional[bool] = ...) -> None: ...

class LimiterAcquire(_message.Message):
    __slots__ = ["burst", "key", "n", "peek", "period_ms", "rate", "tell_full"]
    BURST_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    N_FIELD_NUMBER: _ClassVar[int]
    PEEK_FIELD_NUMBER: _ClassVar[int]
    PERIOD_MS_FIELD_NUMBER: _ClassVar[int]
    RATE_FIELD_NUMBER: _ClassVar[int]
    TELL_FULL_FIELD_NUMBER: _ClassVar[int]
    burst: int
    key: bytes
    n: int
    peek: bool
    period_ms: int
    rate: int
    tell_full: bool
    def __init__(self, key: _Optional[bytes] = ..., rate: _Optional[int] = ..., period_ms: _Optional[int] = ..., burst: _Optional[int] = ..., n: _Optional[int] = ..., peek: _Optional[bool] = ..., tell_full: _Optional[bool] = ...) -> None: ...

class LimiterResult(_message.Message):
    __slots__ = ["allowed", "full_after_ms", "remaining", "retry_after_ms"]
    ALLOWED_FIELD_NUMBER: _ClassVar[int]
    FULL_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    REMAINING_FIELD_NUMBER: _ClassVar[int]
    RETRY_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    allowed: bool
    full_after_ms: int
    remaining: int
    retry_after_ms: int
    def __init__(self, allowed: _Optional[bool] = ..., remaining: _Optional[int] = ..., retry_after_ms: _Optional[int] = ..., full_after_ms: _Optional[int] = ...) -> None: ...

class Limits(_message.Message):
    __slots__ = ["connection_requests", "key_bytes", "reply_bytes", "request_bytes", "value_bytes", "work_elements"]
    CONNECTION_REQUESTS_FIELD_NUMBER: _ClassVar[int]
    KEY_BYTES_FIELD_NUMBER: _ClassVar[int]
    REPLY_BYTES_FIELD_NUMBER: _ClassVar[int]
    REQUEST_BYTES_FIELD_NUMBER: _ClassVar[int]
    VALUE_BYTES_FIELD_NUMBER: _ClassVar[int]
    WORK_ELEMENTS_FIELD_NUMBER: _ClassVar[int]
    connection_requests: int
    key_bytes: int
    reply_bytes: int
    request_bytes: int
    value_bytes: int
    work_elements: int
    def __init__(self, key_bytes: _Optional[int] = ..., value_bytes: _Optional[int] = ..., request_bytes: _Optional[int] = ..., reply_bytes: _Optional[int] = ..., work_elements: _Optional[int] = ..., connection_requests: _Optional[int] = ...) -> None: ...

class LinkHello(_message.Message):
    __slots__ = ["challenge"]
    CHALLENGE_FIELD_NUMBER: _ClassVar[int]
    challenge: bytes
    def __init__(self, challenge: _Optional[bytes] = ...) -> None: ...

class LinkHelloResult(_message.Message):
    __slots__ = ["is_replaced", "proof"]
    IS_REPLACED_FIELD_NUMBER: _ClassVar[int]
    PROOF_FIELD_NUMBER: _ClassVar[int]
    is_replaced: bool
    proof: bytes
    def __init__(self, is_replaced: _Optional[bool] = ..., proof: _Optional[bytes] = ...) -> None: ...

class LinkItem(_message.Message):
    __slots__ = ["channel", "number", "payload", "revision", "source", "source_revision"]
    CHANNEL_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    SOURCE_REVISION_FIELD_NUMBER: _ClassVar[int]
    channel: bytes
    number: int
    payload: bytes
    revision: int
    source: int
    source_revision: int
    def __init__(self, revision: _Optional[int] = ..., number: _Optional[int] = ..., channel: _Optional[bytes] = ..., payload: _Optional[bytes] = ..., source: _Optional[int] = ..., source_revision: _Optional[int] = ...) -> None: ...

class LinkPublish(_message.Message):
    __slots__ = ["messages"]
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    messages: _containers.RepeatedCompositeFieldContainer[Publish]
    def __init__(self, messages: _Optional[_Iterable[_Union[Publish, _Mapping]]] = ...) -> None: ...

class LinkRead(_message.Message):
    __slots__ = ["age_ms", "number", "revision"]
    AGE_MS_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    age_ms: int
    number: int
    revision: int
    def __init__(self, revision: _Optional[int] = ..., number: _Optional[int] = ..., age_ms: _Optional[int] = ...) -> None: ...

class LinkReadResult(_message.Message):
    __slots__ = ["gap_slots", "handovers", "items", "more"]
    GAP_SLOTS_FIELD_NUMBER: _ClassVar[int]
    HANDOVERS_FIELD_NUMBER: _ClassVar[int]
    ITEMS_FIELD_NUMBER: _ClassVar[int]
    MORE_FIELD_NUMBER: _ClassVar[int]
    gap_slots: bytes
    handovers: int
    items: _containers.RepeatedCompositeFieldContainer[LinkItem]
    more: bool
    def __init__(self, items: _Optional[_Iterable[_Union[LinkItem, _Mapping]]] = ..., more: _Optional[bool] = ..., gap_slots: _Optional[bytes] = ..., handovers: _Optional[int] = ...) -> None: ...

class LinkRefusals(_message.Message):
    __slots__ = ["refusals"]
    REFUSALS_FIELD_NUMBER: _ClassVar[int]
    refusals: _containers.RepeatedCompositeFieldContainer[Reply]
    def __init__(self, refusals: _Optional[_Iterable[_Union[Reply, _Mapping]]] = ...) -> None: ...

class LinkReport(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class LinkReportResult(_message.Message):
    __slots__ = ["links"]
    LINKS_FIELD_NUMBER: _ClassVar[int]
    links: _containers.RepeatedCompositeFieldContainer[LinkState]
    def __init__(self, links: _Optional[_Iterable[_Union[LinkState, _Mapping]]] = ...) -> None: ...

class LinkState(_message.Message):
    __slots__ = ["error", "is_reached", "shard"]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    IS_REACHED_FIELD_NUMBER: _ClassVar[int]
    SHARD_FIELD_NUMBER: _ClassVar[int]
    error: str
    is_reached: bool
    shard: int
    def __init__(self, shard: _Optional[int] = ..., is_reached: _Optional[bool] = ..., error: _Optional[str] = ...) -> None: ...

class ListIndex(_message.Message):
    __slots__ = ["at_revision", "index", "key"]
    AT_REVISION_FIELD_NUMBER: _ClassVar[int]
    INDEX_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    at_revision: int
    index: int
    key: bytes
    def __init__(self, key: _Optional[bytes] = ..., index: _Optional[int] = ..., at_revision: _Optional[int] = ...) -> None: ...

class ListInsert(_message.Message):
    __slots__ = ["after", "element", "key", "pivot"]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    ELEMENT_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    PIVOT_FIELD_NUMBER: _ClassVar[int]
    after: bool
    element: bytes
    key: bytes
    pivot: bytes
    def __init__(self, key: _Optional[bytes] = ..., pivot: _Optional[bytes] = ..., element: _Optional[bytes] = ..., after: _Optional[bool] = ...) -> None: ...

class ListLen(_message.Message):
    __slots__ = ["at_revision", "key"]
    AT_REVISION_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    at_revision: int
    key: bytes
    def __init__(self, key: _Optional[bytes] = ..., at_revision: _Optional[int] = ...) -> None: ...

class ListMove(_message.Message):
    __slots__ = ["block_ms", "key", "to", "to_end"]
    BLOCK_MS_FIELD_NUMBER: _ClassVar[int]
    FROM_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    TO_END_FIELD_NUMBER: _ClassVar[int]
    TO_FIELD_NUMBER: _ClassVar[int]
    block_ms: int
    key: bytes
    to: bytes
    to_end: ListEnd
    def __init__(self, key: _Optional[bytes] = ..., to: _Optional[bytes] = ..., to_end: _Optional[_Union[ListEnd, str]] = ..., block_ms: _Optional[int] = ..., **kwargs) -> None: ...

class ListPop(_message.Message):
    __slots__ = ["block_ms", "count", "end", "key", "keys"]
    BLOCK_MS_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    END_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    block_ms: int
    count: int
    end: ListEnd
    key: bytes
    keys: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, key: _Optional[bytes] = ..., end: _Optional[_Union[ListEnd, str]] = ..., count: _Optional[int] = ..., block_ms: _Optional[int] = ..., keys: _Optional[_Iterable[bytes]] = ...) -> None: ...

class ListPush(_message.Message):
    __slots__ = ["elements", "end", "if_present", "key"]
    ELEMENTS_FIELD_NUMBER: _ClassVar[int]
    END_FIELD_NUMBER: _ClassVar[int]
    IF_PRESENT_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    elements: _containers.RepeatedScalarFieldContainer[bytes]
    end: ListEnd
    if_present: bool
    key: bytes
    def __init__(self, key: _Optional[bytes] = ..., end: _Optional[_Union[ListEnd, str]] = ..., elements: _Optional[_Iterable[bytes]] = ..., if_present: _Optional[bool] = ...) -> None: ...

class ListRange(_message.Message):
    __slots__ = ["at_revision", "first", "key", "last"]
    AT_REVISION_FIELD_NUMBER: _ClassVar[int]
    FIRST_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LAST_FIELD_NUMBER: _ClassVar[int]
    at_revision: int
    first: int
    key: bytes
    last: int
    def __init__(self, key: _Optional[bytes] = ..., first: _Optional[int] = ..., last: _Optional[int] = ..., at_revision: _Optional[int] = ...) -> None: ...

class ListRemove(_message.Message):
    __slots__ = ["count", "element", "key"]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    ELEMENT_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    count: int
    element: bytes
    key: bytes
    def __init__(self, key: _Optional[bytes] = ..., element: _Optional[bytes] = ..., count: _Optional[int] = ...) -> None: ...

class ListSet(_message.Message):
    __slots__ = ["element", "index", "key"]
    ELEMENT_FIELD_NUMBER: _ClassVar[int]
    INDEX_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    element: bytes
    index: int
    key: bytes
    def __init__(self, key: _Optional[bytes] = ..., index: _Optional[int] = ..., element: _Optional[bytes] = ...) -> None: ...

class ListTrim(_message.Message):
    __slots__ = ["first", "key", "last"]
    FIRST_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LAST_FIELD_NUMBER: _ClassVar[int]
    first: int
    key: bytes
    last: int
    def __init__(self, key: _Optional[bytes] = ..., first: _Optional[int] = ..., last: _Optional[int] = ...) -> None: ...

class LogEntry(_message.Message):
    __slots__ = ["data", "term", "type"]
    DATA_FIELD_NUMBER: _ClassVar[int]
    TERM_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    data: bytes
    term: int
    type: int
    def __init__(self, term: _Optional[int] = ..., type: _Optional[int] = ..., data: _Optional[bytes] = ...) -> None: ...

class LogRead(_message.Message):
    __slots__ = ["after_index", "after_term"]
    AFTER_INDEX_FIELD_NUMBER: _ClassVar[int]
    AFTER_TERM_FIELD_NUMBER: _ClassVar[int]
    after_index: int
    after_term: int
    def __init__(self, after_index: _Optional[int] = ..., after_term: _Optional[int] = ...) -> None: ...

class LogReadResult(_message.Message):
    __slots__ = ["entries", "first_index"]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    FIRST_INDEX_FIELD_NUMBER: _ClassVar[int]
    entries: _containers.RepeatedCompositeFieldContainer[LogEntry]
    first_index: int
    def __init__(self, first_index: _Optional[int] = ..., entries: _Optional[_Iterable[_Union[LogEntry, _Mapping]]] = ...) -> None: ...

class Login(_message.Message):
    __slots__ = ["access_key", "admin_key", "link", "password", "token", "user"]
    ACCESS_KEY_FIELD_NUMBER: _ClassVar[int]
    ADMIN_KEY_FIELD_NUMBER: _ClassVar[int]
    LINK_FIELD_NUMBER: _ClassVar[int]
    PASSWORD_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    access_key: bool
    admin_key: bytes
    link: bytes
    password: bytes
    token: bytes
    user: str
    def __init__(self, user: _Optional[str] = ..., password: _Optional[bytes] = ..., token: _Optional[bytes] = ..., admin_key: _Optional[bytes] = ..., access_key: _Optional[bool] = ..., link: _Optional[bytes] = ...) -> None: ...

class LoginResult(_message.Message):
    __slots__ = ["access_key_id", "secret_access_key", "token", "token_ttl_ms", "user"]
    ACCESS_KEY_ID_FIELD_NUMBER: _ClassVar[int]
    SECRET_ACCESS_KEY_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    TOKEN_TTL_MS_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    access_key_id: str
    secret_access_key: bytes
    token: bytes
    token_ttl_ms: int
    user: str
    def __init__(self, user: _Optional[str] = ..., token: _Optional[bytes] = ..., token_ttl_ms: _Optional[int] = ..., access_key_id: _Optional[str] = ..., secret_access_key: _Optional[bytes] = ...) -> None: ...

class Member(_message.Message):
    __slots__ = ["client_address", "leader", "match_index", "name", "node_id", "peer_address", "reachable", "role", "snapshot_progress"]
    CLIENT_ADDRESS_FIELD_NUMBER: _ClassVar[int]
    LEADER_FIELD_NUMBER: _ClassVar[int]
    MATCH_INDEX_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    PEER_ADDRESS_FIELD_NUMBER: _ClassVar[int]
    REACHABLE_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_PROGRESS_FIELD_NUMBER: _ClassVar[int]
    client_address: str
    leader: bool
    match_index: int
    name: str
    node_id: int
    peer_address: str
    reachable: bool
    role: str
    snapshot_progress: SnapshotProgress
    def __init__(self, node_id: _Optional[int] = ..., peer_address: _Optional[str] = ..., client_address: _Optional[str] = ..., role: _Optional[str] = ..., leader: _Optional[bool] = ..., reachable: _Optional[bool] = ..., match_index: _Optional[int] = ..., snapshot_progress: _Optional[_Union[SnapshotProgress, _Mapping]] = ..., name: _Optional[str] = ...) -> None: ...

class MemberAdd(_message.Message):
    __slots__ = ["nonce", "peer_address", "replaces", "stay"]
    NONCE_FIELD_NUMBER: _ClassVar[int]
    PEER_ADDRESS_FIELD_NUMBER: _ClassVar[int]
    REPLACES_FIELD_NUMBER: _ClassVar[int]
    STAY_FIELD_NUMBER: _ClassVar[int]
    nonce: int
    peer_address: str
    replaces: int
    stay: bool
    def __init__(self, peer_address: _Optional[str] = ..., nonce: _Optional[int] = ..., replaces: _Optional[int] = ..., stay: _Optional[bool] = ...) -> None: ...

class MemberAddResult(_message.Message):
    __slots__ = ["cluster_id", "node_id"]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    cluster_id: int
    node_id: int
    def __init__(self, cluster_id: _Optional[int] = ..., node_id: _Optional[int] = ...) -> None: ...

class MemberList(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class MemberListResult(_message.Message):
    __slots__ = ["members"]
    MEMBERS_FIELD_NUMBER: _ClassVar[int]
    members: _containers.RepeatedCompositeFieldContainer[Member]
    def __init__(self, members: _Optional[_Iterable[_Union[Member, _Mapping]]] = ...) -> None: ...

class MemberPromote(_message.Message):
    __slots__ = ["node_id", "yes"]
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    YES_FIELD_NUMBER: _ClassVar[int]
    node_id: int
    yes: bool
    def __init__(self, node_id: _Optional[int] = ..., yes: _Optional[bool] = ...) -> None: ...

class MemberRemove(_message.Message):
    __slots__ = ["node_id", "yes"]
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    YES_FIELD_NUMBER: _ClassVar[int]
    node_id: int
    yes: bool
    def __init__(self, node_id: _Optional[int] = ..., yes: _Optional[bool] = ...) -> None: ...

class MemberUpdate(_message.Message):
    __slots__ = ["node_id", "peer_address"]
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    PEER_ADDRESS_FIELD_NUMBER: _ClassVar[int]
    node_id: int
    peer_address: str
    def __init__(self, node_id: _Optional[int] = ..., peer_address: _Optional[str] = ...) -> None: ...

class MemoryPart(_message.Message):
    __slots__ = ["bytes", "name"]
    BYTES_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    bytes: int
    name: str
    def __init__(self, name: _Optional[str] = ..., bytes: _Optional[int] = ...) -> None: ...

class Move(_message.Message):
    __slots__ = ["fenced", "id", "pace", "position", "slots"]
    FENCED_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    PACE_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    SLOTS_FIELD_NUMBER: _ClassVar[int]
    fenced: bool
    id: MoveId
    pace: MovePace
    position: bytes
    slots: bytes
    def __init__(self, id: _Optional[_Union[MoveId, _Mapping]] = ..., slots: _Optional[bytes] = ..., fenced: _Optional[bool] = ..., position: _Optional[bytes] = ..., pace: _Optional[_Union[MovePace, _Mapping]] = ...) -> None: ...

class MoveId(_message.Message):
    __slots__ = ["number", "sharded_id", "source", "target"]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    SHARDED_ID_FIELD_NUMBER: _ClassVar[int]
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    TARGET_FIELD_NUMBER: _ClassVar[int]
    number: int
    sharded_id: int
    source: int
    target: int
    def __init__(self, sharded_id: _Optional[int] = ..., source: _Optional[int] = ..., target: _Optional[int] = ..., number: _Optional[int] = ...) -> None: ...

class MovePace(_message.Message):
    __slots__ = ["lag", "write_rate"]
    LAG_FIELD_NUMBER: _ClassVar[int]
    WRITE_RATE_FIELD_NUMBER: _ClassVar[int]
    lag: int
    write_rate: int
    def __init__(self, lag: _Optional[int] = ..., write_rate: _Optional[int] = ...) -> None: ...

class MovePiece(_message.Message):
    __slots__ = ["caught_up", "changes", "content", "is_final", "lag", "next_position", "position", "records", "scanned"]
    CAUGHT_UP_FIELD_NUMBER: _ClassVar[int]
    CHANGES_FIELD_NUMBER: _ClassVar[int]
    CONTENT_FIELD_NUMBER: _ClassVar[int]
    IS_FINAL_FIELD_NUMBER: _ClassVar[int]
    LAG_FIELD_NUMBER: _ClassVar[int]
    NEXT_POSITION_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    RECORDS_FIELD_NUMBER: _ClassVar[int]
    SCANNED_FIELD_NUMBER: _ClassVar[int]
    caught_up: bool
    changes: int
    content: bytes
    is_final: bool
    lag: int
    next_position: bytes
    position: bytes
    records: int
    scanned: int
    def __init__(self, position: _Optional[bytes] = ..., next_position: _Optional[bytes] = ..., content: _Optional[bytes] = ..., records: _Optional[int] = ..., caught_up: _Optional[bool] = ..., is_final: _Optional[bool] = ..., changes: _Optional[int] = ..., scanned: _Optional[int] = ..., lag: _Optional[int] = ...) -> None: ...

class MoveRead(_message.Message):
    __slots__ = ["id", "position"]
    ID_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    id: MoveId
    position: bytes
    def __init__(self, id: _Optional[_Union[MoveId, _Mapping]] = ..., position: _Optional[bytes] = ...) -> None: ...

class MoveRecord(_message.Message):
    __slots__ = ["number", "outcome", "source"]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    OUTCOME_FIELD_NUMBER: _ClassVar[int]
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    number: int
    outcome: MoveOutcome
    source: int
    def __init__(self, source: _Optional[int] = ..., number: _Optional[int] = ..., outcome: _Optional[_Union[MoveOutcome, str]] = ...) -> None: ...

class MoveStep(_message.Message):
    __slots__ = ["accept", "begin", "end", "fence", "id", "pace", "refuse"]
    ACCEPT_FIELD_NUMBER: _ClassVar[int]
    BEGIN_FIELD_NUMBER: _ClassVar[int]
    END_FIELD_NUMBER: _ClassVar[int]
    FENCE_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    PACE_FIELD_NUMBER: _ClassVar[int]
    REFUSE_FIELD_NUMBER: _ClassVar[int]
    accept: bytes
    begin: bytes
    end: MoveOutcome
    fence: bool
    id: MoveId
    pace: MovePace
    refuse: bool
    def __init__(self, id: _Optional[_Union[MoveId, _Mapping]] = ..., begin: _Optional[bytes] = ..., accept: _Optional[bytes] = ..., fence: _Optional[bool] = ..., refuse: _Optional[bool] = ..., end: _Optional[_Union[MoveOutcome, str]] = ..., pace: _Optional[_Union[MovePace, _Mapping]] = ...) -> None: ...

class MoveWrite(_message.Message):
    __slots__ = ["id", "piece"]
    ID_FIELD_NUMBER: _ClassVar[int]
    PIECE_FIELD_NUMBER: _ClassVar[int]
    id: MoveId
    piece: MovePiece
    def __init__(self, id: _Optional[_Union[MoveId, _Mapping]] = ..., piece: _Optional[_Union[MovePiece, _Mapping]] = ...) -> None: ...

class NumbersResult(_message.Message):
    __slots__ = ["numbers"]
    NUMBERS_FIELD_NUMBER: _ClassVar[int]
    numbers: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, numbers: _Optional[_Iterable[int]] = ...) -> None: ...

class Password(_message.Message):
    __slots__ = ["identity", "plain", "sha256", "verifier"]
    IDENTITY_FIELD_NUMBER: _ClassVar[int]
    PLAIN_FIELD_NUMBER: _ClassVar[int]
    SHA256_FIELD_NUMBER: _ClassVar[int]
    VERIFIER_FIELD_NUMBER: _ClassVar[int]
    identity: int
    plain: bytes
    sha256: bytes
    verifier: str
    def __init__(self, plain: _Optional[bytes] = ..., sha256: _Optional[bytes] = ..., verifier: _Optional[str] = ..., identity: _Optional[int] = ...) -> None: ...

class Persist(_message.Message):
    __slots__ = ["key"]
    KEY_FIELD_NUMBER: _ClassVar[int]
    key: bytes
    def __init__(self, key: _Optional[bytes] = ...) -> None: ...

class PresentResult(_message.Message):
    __slots__ = ["present"]
    PRESENT_FIELD_NUMBER: _ClassVar[int]
    present: _containers.RepeatedScalarFieldContainer[bool]
    def __init__(self, present: _Optional[_Iterable[bool]] = ...) -> None: ...

class Protect(_message.Message):
    __slots__ = ["prefix", "remove"]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    REMOVE_FIELD_NUMBER: _ClassVar[int]
    prefix: bytes
    remove: bool
    def __init__(self, prefix: _Optional[bytes] = ..., remove: _Optional[bool] = ...) -> None: ...

class ProtectList(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class Publish(_message.Message):
    __slots__ = ["counts", "payload", "sharded", "topic", "transient"]
    COUNTS_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_FIELD_NUMBER: _ClassVar[int]
    SHARDED_FIELD_NUMBER: _ClassVar[int]
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    TRANSIENT_FIELD_NUMBER: _ClassVar[int]
    counts: bool
    payload: bytes
    sharded: bool
    topic: bytes
    transient: bool
    def __init__(self, topic: _Optional[bytes] = ..., payload: _Optional[bytes] = ..., transient: _Optional[bool] = ..., sharded: _Optional[bool] = ..., counts: _Optional[bool] = ...) -> None: ...

class PublishResult(_message.Message):
    __slots__ = ["receivers", "revision"]
    RECEIVERS_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    receivers: int
    revision: int
    def __init__(self, revision: _Optional[int] = ..., receivers: _Optional[int] = ...) -> None: ...

class Put(_message.Message):
    __slots__ = ["flags", "if_absent", "if_mod_revision", "if_present", "if_value", "keep", "keep_flags", "keep_value", "key", "lease_id", "only_string", "return_previous", "ttl_ms", "until_ms", "value"]
    FLAGS_FIELD_NUMBER: _ClassVar[int]
    IF_ABSENT_FIELD_NUMBER: _ClassVar[int]
    IF_MOD_REVISION_FIELD_NUMBER: _ClassVar[int]
    IF_PRESENT_FIELD_NUMBER: _ClassVar[int]
    IF_VALUE_FIELD_NUMBER: _ClassVar[int]
    KEEP_FIELD_NUMBER: _ClassVar[int]
    KEEP_FLAGS_FIELD_NUMBER: _ClassVar[int]
    KEEP_VALUE_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LEASE_ID_FIELD_NUMBER: _ClassVar[int]
    ONLY_STRING_FIELD_NUMBER: _ClassVar[int]
    RETURN_PREVIOUS_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    flags: int
    if_absent: bool
    if_mod_revision: int
    if_present: bool
    if_value: bytes
    keep: bool
    keep_flags: int
    keep_value: bool
    key: bytes
    lease_id: int
    only_string: bool
    return_previous: bool
    ttl_ms: int
    until_ms: int
    value: bytes
    def __init__(self, key: _Optional[bytes] = ..., value: _Optional[bytes] = ..., return_previous: _Optional[bool] = ..., ttl_ms: _Optional[int] = ..., lease_id: _Optional[int] = ..., keep: _Optional[bool] = ..., until_ms: _Optional[int] = ..., if_absent: _Optional[bool] = ..., if_present: _Optional[bool] = ..., if_mod_revision: _Optional[int] = ..., if_value: _Optional[bytes] = ..., only_string: _Optional[bool] = ..., keep_value: _Optional[bool] = ..., flags: _Optional[int] = ..., keep_flags: _Optional[int] = ...) -> None: ...

class PutMany(_message.Message):
    __slots__ = ["if_absent", "pairs"]
    IF_ABSENT_FIELD_NUMBER: _ClassVar[int]
    PAIRS_FIELD_NUMBER: _ClassVar[int]
    if_absent: bool
    pairs: _containers.RepeatedCompositeFieldContainer[StringPair]
    def __init__(self, pairs: _Optional[_Iterable[_Union[StringPair, _Mapping]]] = ..., if_absent: _Optional[bool] = ...) -> None: ...

class PutResult(_message.Message):
    __slots__ = ["previous", "version"]
    PREVIOUS_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    previous: KeyValue
    version: int
    def __init__(self, version: _Optional[int] = ..., previous: _Optional[_Union[KeyValue, _Mapping]] = ...) -> None: ...

class Quota(_message.Message):
    __slots__ = ["bytes", "keys", "leased_keys", "prefix", "requests_per_s"]
    BYTES_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    LEASED_KEYS_FIELD_NUMBER: _ClassVar[int]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    REQUESTS_PER_S_FIELD_NUMBER: _ClassVar[int]
    bytes: int
    keys: int
    leased_keys: int
    prefix: bytes
    requests_per_s: int
    def __init__(self, prefix: _Optional[bytes] = ..., keys: _Optional[int] = ..., bytes: _Optional[int] = ..., leased_keys: _Optional[int] = ..., requests_per_s: _Optional[int] = ...) -> None: ...

class QuotaList(_message.Message):
    __slots__ = ["limit"]
    FROM_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    limit: int
    def __init__(self, limit: _Optional[int] = ..., **kwargs) -> None: ...

class QuotaListResult(_message.Message):
    __slots__ = ["more", "quotas"]
    MORE_FIELD_NUMBER: _ClassVar[int]
    QUOTAS_FIELD_NUMBER: _ClassVar[int]
    more: bool
    quotas: _containers.RepeatedCompositeFieldContainer[QuotaUse]
    def __init__(self, quotas: _Optional[_Iterable[_Union[QuotaUse, _Mapping]]] = ..., more: _Optional[bool] = ...) -> None: ...

class QuotaSet(_message.Message):
    __slots__ = ["quota", "remove"]
    QUOTA_FIELD_NUMBER: _ClassVar[int]
    REMOVE_FIELD_NUMBER: _ClassVar[int]
    quota: Quota
    remove: bool
    def __init__(self, quota: _Optional[_Union[Quota, _Mapping]] = ..., remove: _Optional[bool] = ...) -> None: ...

class QuotaUse(_message.Message):
    __slots__ = ["bytes", "counting", "keys", "leased_keys", "quota", "refused"]
    BYTES_FIELD_NUMBER: _ClassVar[int]
    COUNTING_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    LEASED_KEYS_FIELD_NUMBER: _ClassVar[int]
    QUOTA_FIELD_NUMBER: _ClassVar[int]
    REFUSED_FIELD_NUMBER: _ClassVar[int]
    bytes: int
    counting: bool
    keys: int
    leased_keys: int
    quota: Quota
    refused: int
    def __init__(self, quota: _Optional[_Union[Quota, _Mapping]] = ..., keys: _Optional[int] = ..., bytes: _Optional[int] = ..., leased_keys: _Optional[int] = ..., counting: _Optional[bool] = ..., refused: _Optional[int] = ...) -> None: ...

class Range(_message.Message):
    __slots__ = ["at_revision", "count_only", "credit", "cursor", "descending", "glob", "keys_only", "limit", "max_create_revision", "max_mod_revision", "min_create_revision", "min_mod_revision", "order_by", "permitted_only", "range", "stream", "with_rest", "with_total", "with_use"]
    AT_REVISION_FIELD_NUMBER: _ClassVar[int]
    COUNT_ONLY_FIELD_NUMBER: _ClassVar[int]
    CREDIT_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    DESCENDING_FIELD_NUMBER: _ClassVar[int]
    GLOB_FIELD_NUMBER: _ClassVar[int]
    KEYS_ONLY_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    MAX_CREATE_REVISION_FIELD_NUMBER: _ClassVar[int]
    MAX_MOD_REVISION_FIELD_NUMBER: _ClassVar[int]
    MIN_CREATE_REVISION_FIELD_NUMBER: _ClassVar[int]
    MIN_MOD_REVISION_FIELD_NUMBER: _ClassVar[int]
    ORDER_BY_FIELD_NUMBER: _ClassVar[int]
    PERMITTED_ONLY_FIELD_NUMBER: _ClassVar[int]
    RANGE_FIELD_NUMBER: _ClassVar[int]
    STREAM_FIELD_NUMBER: _ClassVar[int]
    WITH_REST_FIELD_NUMBER: _ClassVar[int]
    WITH_TOTAL_FIELD_NUMBER: _ClassVar[int]
    WITH_USE_FIELD_NUMBER: _ClassVar[int]
    at_revision: int
    count_only: bool
    credit: int
    cursor: bytes
    descending: bool
    glob: KeyGlob
    keys_only: bool
    limit: int
    max_create_revision: int
    max_mod_revision: int
    min_create_revision: int
    min_mod_revision: int
    order_by: RangeOrder
    permitted_only: bool
    range: KeyRange
    stream: bool
    with_rest: bool
    with_total: bool
    with_use: bool
    def __init__(self, range: _Optional[_Union[KeyRange, _Mapping]] = ..., limit: _Optional[int] = ..., descending: _Optional[bool] = ..., keys_only: _Optional[bool] = ..., count_only: _Optional[bool] = ..., at_revision: _Optional[int] = ..., min_mod_revision: _Optional[int] = ..., max_mod_revision: _Optional[int] = ..., min_create_revision: _Optional[int] = ..., max_create_revision: _Optional[int] = ..., cursor: _Optional[bytes] = ..., stream: _Optional[bool] = ..., credit: _Optional[int] = ..., permitted_only: _Optional[bool] = ..., with_total: _Optional[bool] = ..., order_by: _Optional[_Union[RangeOrder, str]] = ..., glob: _Optional[_Union[KeyGlob, _Mapping]] = ..., with_rest: _Optional[bool] = ..., with_use: _Optional[bool] = ...) -> None: ...

class RangeResult(_message.Message):
    __slots__ = ["count", "cursor", "kvs", "more", "rest", "revision", "total", "use"]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    KVS_FIELD_NUMBER: _ClassVar[int]
    MORE_FIELD_NUMBER: _ClassVar[int]
    REST_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    TOTAL_FIELD_NUMBER: _ClassVar[int]
    USE_FIELD_NUMBER: _ClassVar[int]
    count: int
    cursor: bytes
    kvs: _containers.RepeatedCompositeFieldContainer[KeyValue]
    more: bool
    rest: int
    revision: int
    total: int
    use: KeyUse
    def __init__(self, kvs: _Optional[_Iterable[_Union[KeyValue, _Mapping]]] = ..., more: _Optional[bool] = ..., cursor: _Optional[bytes] = ..., count: _Optional[int] = ..., revision: _Optional[int] = ..., total: _Optional[int] = ..., rest: _Optional[int] = ..., use: _Optional[_Union[KeyUse, _Mapping]] = ...) -> None: ...

class Rename(_message.Message):
    __slots__ = ["if_absent", "key", "to"]
    IF_ABSENT_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    TO_FIELD_NUMBER: _ClassVar[int]
    if_absent: bool
    key: bytes
    to: bytes
    def __init__(self, key: _Optional[bytes] = ..., to: _Optional[bytes] = ..., if_absent: _Optional[bool] = ...) -> None: ...

class Reply(_message.Message):
    __slots__ = ["activity", "append", "auth_report", "bit_combine", "bit_count", "bit_find", "bits", "bits_get", "cluster_upgrade", "code", "compact", "config_get", "config_list", "config_set", "copy", "count", "counter_add", "counter_get", "counter_set", "database_swap", "decimal_add", "delete", "digest", "dump", "exists", "expire", "geo_add", "geo_get", "geo_search", "get", "get_many", "get_range", "getdel", "getset", "group_ack", "group_claim", "group_consumer", "group_pending", "group_read", "group_set", "hash_add", "hash_delete", "hash_exists", "hash_expire", "hash_get", "hash_get_all", "hash_len", "hash_names", "hash_random", "hash_scan", "hash_set", "hash_ttl", "hint", "hll_add", "hll_count", "hll_merge", "id", "json_edit", "json_read", "key_history", "key_random", "key_size", "lease_grant", "lease_info", "lease_keep_alive", "lease_list", "lease_revoke", "library_delete", "library_list", "library_load", "limiter_acquire", "link_hello", "link_publish", "link_read", "link_report", "list_index", "list_insert", "list_len", "list_move", "list_pop", "list_push", "list_range", "list_remove", "list_set", "list_trim", "log_read", "login", "member_add", "member_list", "message", "move_read", "move_step", "move_write", "persist", "protect_list", "publish", "put", "put_many", "quota_list", "range", "rename", "restore", "revision", "revision_at", "role_list", "script", "script_exists", "script_flush", "script_load", "script_read", "session_cancel", "session_open", "session_park", "set_add", "set_combine", "set_has", "set_len", "set_members", "set_pop", "set_random", "set_range", "set_remove", "shard_get", "shard_report", "snapshot_now", "sort", "stage", "status", "stream_add", "stream_delete", "stream_dump", "stream_info", "stream_len", "stream_load", "stream_range", "stream_read", "stream_set", "stream_trim", "strlen", "subscribers", "topic_list", "touch", "ttl", "txn", "type", "upgrade_without", "usage_report", "user_list", "user_set", "who_am_i", "zset_add", "zset_combine", "zset_count", "zset_pop", "zset_random", "zset_range", "zset_rank", "zset_remove", "zset_remove_range", "zset_score"]
    ACTIVITY_FIELD_NUMBER: _ClassVar[int]
    APPEND_FIELD_NUMBER: _ClassVar[int]
    AUTH_REPORT_FIELD_NUMBER: _ClassVar[int]
    BITS_FIELD_NUMBER: _ClassVar[int]
    BITS_GET_FIELD_NUMBER: _ClassVar[int]
    BIT_COMBINE_FIELD_NUMBER: _ClassVar[int]
    BIT_COUNT_FIELD_NUMBER: _ClassVar[int]
    BIT_FIND_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_UPGRADE_FIELD_NUMBER: _ClassVar[int]
    CODE_FIELD_NUMBER: _ClassVar[int]
    COMPACT_FIELD_NUMBER: _ClassVar[int]
    CONFIG_GET_FIELD_NUMBER: _ClassVar[int]
    CONFIG_LIST_FIELD_NUMBER: _ClassVar[int]
    CONFIG_SET_FIELD_NUMBER: _ClassVar[int]
    COPY_FIELD_NUMBER: _ClassVar[int]
    COUNTER_ADD_FIELD_NUMBER: _ClassVar[int]
    COUNTER_GET_FIELD_NUMBER: _ClassVar[int]
    COUNTER_SET_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    DATABASE_SWAP_FIELD_NUMBER: _ClassVar[int]
    DECIMAL_ADD_FIELD_NUMBER: _ClassVar[int]
    DELETE_FIELD_NUMBER: _ClassVar[int]
    DIGEST_FIELD_NUMBER: _ClassVar[int]
    DUMP_FIELD_NUMBER: _ClassVar[int]
    EXISTS_FIELD_NUMBER: _ClassVar[int]
    EXPIRE_FIELD_NUMBER: _ClassVar[int]
    GEO_ADD_FIELD_NUMBER: _ClassVar[int]
    GEO_GET_FIELD_NUMBER: _ClassVar[int]
    GEO_SEARCH_FIELD_NUMBER: _ClassVar[int]
    GETDEL_FIELD_NUMBER: _ClassVar[int]
    GETSET_FIELD_NUMBER: _ClassVar[int]
    GET_FIELD_NUMBER: _ClassVar[int]
    GET_MANY_FIELD_NUMBER: _ClassVar[int]
    GET_RANGE_FIELD_NUMBER: _ClassVar[int]
    GROUP_ACK_FIELD_NUMBER: _ClassVar[int]
    GROUP_CLAIM_FIELD_NUMBER: _ClassVar[int]
    GROUP_CONSUMER_FIELD_NUMBER: _ClassVar[int]
    GROUP_PENDING_FIELD_NUMBER: _ClassVar[int]
    GROUP_READ_FIELD_NUMBER: _ClassVar[int]
    GROUP_SET_FIELD_NUMBER: _ClassVar[int]
    HASH_ADD_FIELD_NUMBER: _ClassVar[int]
    HASH_DELETE_FIELD_NUMBER: _ClassVar[int]
    HASH_EXISTS_FIELD_NUMBER: _ClassVar[int]
    HASH_EXPIRE_FIELD_NUMBER: _ClassVar[int]
    HASH_GET_ALL_FIELD_NUMBER: _ClassVar[int]
    HASH_GET_FIELD_NUMBER: _ClassVar[int]
    HASH_LEN_FIELD_NUMBER: _ClassVar[int]
    HASH_NAMES_FIELD_NUMBER: _ClassVar[int]
    HASH_RANDOM_FIELD_NUMBER: _ClassVar[int]
    HASH_SCAN_FIELD_NUMBER: _ClassVar[int]
    HASH_SET_FIELD_NUMBER: _ClassVar[int]
    HASH_TTL_FIELD_NUMBER: _ClassVar[int]
    HINT_FIELD_NUMBER: _ClassVar[int]
    HLL_ADD_FIELD_NUMBER: _ClassVar[int]
    HLL_COUNT_FIELD_NUMBER: _ClassVar[int]
    HLL_MERGE_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    JSON_EDIT_FIELD_NUMBER: _ClassVar[int]
    JSON_READ_FIELD_NUMBER: _ClassVar[int]
    KEY_HISTORY_FIELD_NUMBER: _ClassVar[int]
    KEY_RANDOM_FIELD_NUMBER: _ClassVar[int]
    KEY_SIZE_FIELD_NUMBER: _ClassVar[int]
    LEASE_GRANT_FIELD_NUMBER: _ClassVar[int]
    LEASE_INFO_FIELD_NUMBER: _ClassVar[int]
    LEASE_KEEP_ALIVE_FIELD_NUMBER: _ClassVar[int]
    LEASE_LIST_FIELD_NUMBER: _ClassVar[int]
    LEASE_REVOKE_FIELD_NUMBER: _ClassVar[int]
    LIBRARY_DELETE_FIELD_NUMBER: _ClassVar[int]
    LIBRARY_LIST_FIELD_NUMBER: _ClassVar[int]
    LIBRARY_LOAD_FIELD_NUMBER: _ClassVar[int]
    LIMITER_ACQUIRE_FIELD_NUMBER: _ClassVar[int]
    LINK_HELLO_FIELD_NUMBER: _ClassVar[int]
    LINK_PUBLISH_FIELD_NUMBER: _ClassVar[int]
    LINK_READ_FIELD_NUMBER: _ClassVar[int]
    LINK_REPORT_FIELD_NUMBER: _ClassVar[int]
    LIST_INDEX_FIELD_NUMBER: _ClassVar[int]
    LIST_INSERT_FIELD_NUMBER: _ClassVar[int]
    LIST_LEN_FIELD_NUMBER: _ClassVar[int]
    LIST_MOVE_FIELD_NUMBER: _ClassVar[int]
    LIST_POP_FIELD_NUMBER: _ClassVar[int]
    LIST_PUSH_FIELD_NUMBER: _ClassVar[int]
    LIST_RANGE_FIELD_NUMBER: _ClassVar[int]
    LIST_REMOVE_FIELD_NUMBER: _ClassVar[int]
    LIST_SET_FIELD_NUMBER: _ClassVar[int]
    LIST_TRIM_FIELD_NUMBER: _ClassVar[int]
    LOGIN_FIELD_NUMBER: _ClassVar[int]
    LOG_READ_FIELD_NUMBER: _ClassVar[int]
    MEMBER_ADD_FIELD_NUMBER: _ClassVar[int]
    MEMBER_LIST_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    MOVE_READ_FIELD_NUMBER: _ClassVar[int]
    MOVE_STEP_FIELD_NUMBER: _ClassVar[int]
    MOVE_WRITE_FIELD_NUMBER: _ClassVar[int]
    PERSIST_FIELD_NUMBER: _ClassVar[int]
    PROTECT_LIST_FIELD_NUMBER: _ClassVar[int]
    PUBLISH_FIELD_NUMBER: _ClassVar[int]
    PUT_FIELD_NUMBER: _ClassVar[int]
    PUT_MANY_FIELD_NUMBER: _ClassVar[int]
    QUOTA_LIST_FIELD_NUMBER: _ClassVar[int]
    RANGE_FIELD_NUMBER: _ClassVar[int]
    RENAME_FIELD_NUMBER: _ClassVar[int]
    RESTORE_FIELD_NUMBER: _ClassVar[int]
    REVISION_AT_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    ROLE_LIST_FIELD_NUMBER: _ClassVar[int]
    SCRIPT_EXISTS_FIELD_NUMBER: _ClassVar[int]
    SCRIPT_FIELD_NUMBER: _ClassVar[int]
    SCRIPT_FLUSH_FIELD_NUMBER: _ClassVar[int]
    SCRIPT_LOAD_FIELD_NUMBER: _ClassVar[int]
    SCRIPT_READ_FIELD_NUMBER: _ClassVar[int]
    SESSION_CANCEL_FIELD_NUMBER: _ClassVar[int]
    SESSION_OPEN_FIELD_NUMBER: _ClassVar[int]
    SESSION_PARK_FIELD_NUMBER: _ClassVar[int]
    SET_ADD_FIELD_NUMBER: _ClassVar[int]
    SET_COMBINE_FIELD_NUMBER: _ClassVar[int]
    SET_HAS_FIELD_NUMBER: _ClassVar[int]
    SET_LEN_FIELD_NUMBER: _ClassVar[int]
    SET_MEMBERS_FIELD_NUMBER: _ClassVar[int]
    SET_POP_FIELD_NUMBER: _ClassVar[int]
    SET_RANDOM_FIELD_NUMBER: _ClassVar[int]
    SET_RANGE_FIELD_NUMBER: _ClassVar[int]
    SET_REMOVE_FIELD_NUMBER: _ClassVar[int]
    SHARD_GET_FIELD_NUMBER: _ClassVar[int]
    SHARD_REPORT_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_NOW_FIELD_NUMBER: _ClassVar[int]
    SORT_FIELD_NUMBER: _ClassVar[int]
    STAGE_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    STREAM_ADD_FIELD_NUMBER: _ClassVar[int]
    STREAM_DELETE_FIELD_NUMBER: _ClassVar[int]
    STREAM_DUMP_FIELD_NUMBER: _ClassVar[int]
    STREAM_INFO_FIELD_NUMBER: _ClassVar[int]
    STREAM_LEN_FIELD_NUMBER: _ClassVar[int]
    STREAM_LOAD_FIELD_NUMBER: _ClassVar[int]
    STREAM_RANGE_FIELD_NUMBER: _ClassVar[int]
    STREAM_READ_FIELD_NUMBER: _ClassVar[int]
    STREAM_SET_FIELD_NUMBER: _ClassVar[int]
    STREAM_TRIM_FIELD_NUMBER: _ClassVar[int]
    STRLEN_FIELD_NUMBER: _ClassVar[int]
    SUBSCRIBERS_FIELD_NUMBER: _ClassVar[int]
    TOPIC_LIST_FIELD_NUMBER: _ClassVar[int]
    TOUCH_FIELD_NUMBER: _ClassVar[int]
    TTL_FIELD_NUMBER: _ClassVar[int]
    TXN_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    UPGRADE_WITHOUT_FIELD_NUMBER: _ClassVar[int]
    USAGE_REPORT_FIELD_NUMBER: _ClassVar[int]
    USER_LIST_FIELD_NUMBER: _ClassVar[int]
    USER_SET_FIELD_NUMBER: _ClassVar[int]
    WHO_AM_I_FIELD_NUMBER: _ClassVar[int]
    ZSET_ADD_FIELD_NUMBER: _ClassVar[int]
    ZSET_COMBINE_FIELD_NUMBER: _ClassVar[int]
    ZSET_COUNT_FIELD_NUMBER: _ClassVar[int]
    ZSET_POP_FIELD_NUMBER: _ClassVar[int]
    ZSET_RANDOM_FIELD_NUMBER: _ClassVar[int]
    ZSET_RANGE_FIELD_NUMBER: _ClassVar[int]
    ZSET_RANK_FIELD_NUMBER: _ClassVar[int]
    ZSET_REMOVE_FIELD_NUMBER: _ClassVar[int]
    ZSET_REMOVE_RANGE_FIELD_NUMBER: _ClassVar[int]
    ZSET_SCORE_FIELD_NUMBER: _ClassVar[int]
    activity: ActivityResult
    append: AppendResult
    auth_report: AuthReportResult
    bit_combine: CountResult
    bit_count: CountResult
    bit_find: CounterResult
    bits: BitsResult
    bits_get: BitsResult
    cluster_upgrade: ClusterUpgradeResult
    code: Code
    compact: CompactResult
    config_get: ConfigGetResult
    config_list: ConfigListResult
    config_set: ConfigSetResult
    copy: DoneResult
    count: CountResult
    counter_add: CounterResult
    counter_get: CounterResult
    counter_set: CounterResult
    database_swap: DoneResult
    decimal_add: ElementsResult
    delete: DeleteResult
    digest: DigestResult
    dump: Content
    exists: ExistsResult
    expire: DoneResult
    geo_add: ZSetAddResult
    geo_get: GeoResult
    geo_search: GeoResult
    get: GetResult
    get_many: HashGetResult
    get_range: GetRangeResult
    getdel: GetResult
    getset: GetResult
    group_ack: CountResult
    group_claim: GroupClaimResult
    group_consumer: CountResult
    group_pending: GroupPendingResult
    group_read: StreamReadResult
    group_set: DoneResult
    hash_add: CounterResult
    hash_delete: CountResult
    hash_exists: PresentResult
    hash_expire: NumbersResult
    hash_get: HashGetResult
    hash_get_all: HashFieldsResult
    hash_len: CountResult
    hash_names: ElementsResult
    hash_random: HashFieldsResult
    hash_scan: HashFieldsResult
    hash_set: CountResult
    hash_ttl: NumbersResult
    hint: Hint
    hll_add: DoneResult
    hll_count: CountResult
    hll_merge: DoneResult
    id: int
    json_edit: JsonResult
    json_read: JsonResult
    key_history: KeyHistoryResult
    key_random: ElementsResult
    key_size: CountResult
    lease_grant: LeaseResult
    lease_info: LeaseInfoResult
    lease_keep_alive: LeaseKeepAliveResult
    lease_list: LeaseListResult
    lease_revoke: CountResult
    library_delete: CountResult
    library_list: LibraryListResult
    library_load: ElementsResult
    limiter_acquire: LimiterResult
    link_hello: LinkHelloResult
    link_publish: LinkRefusals
    link_read: LinkReadResult
    link_report: LinkReportResult
    list_index: ElementsResult
    list_insert: CountResult
    list_len: CountResult
    list_move: ElementsResult
    list_pop: ElementsResult
    list_push: CountResult
    list_range: ElementsResult
    list_remove: CountResult
    list_set: DoneResult
    list_trim: CountResult
    log_read: LogReadResult
    login: LoginResult
    member_add: MemberAddResult
    member_list: MemberListResult
    message: str
    move_read: MovePiece
    move_step: MoveRecord
    move_write: MoveRecord
    persist: DoneResult
    protect_list: ElementsResult
    publish: PublishResult
    put: PutResult
    put_many: CountResult
    quota_list: QuotaListResult
    range: RangeResult
    rename: DoneResult
    restore: DoneResult
    revision: int
    revision_at: RevisionAtResult
    role_list: RoleListResult
    script: ScriptResult
    script_exists: PresentResult
    script_flush: CountResult
    script_load: ElementsResult
    script_read: ScriptResult
    session_cancel: DoneResult
    session_open: SessionOpenResult
    session_park: DoneResult
    set_add: CountResult
    set_combine: ElementsResult
    set_has: PresentResult
    set_len: CountResult
    set_members: ElementsResult
    set_pop: ElementsResult
    set_random: ElementsResult
    set_range: AppendResult
    set_remove: CountResult
    shard_get: ShardState
    shard_report: ShardReportResult
    snapshot_now: SnapshotNowResult
    sort: SortResult
    stage: CountResult
    status: StatusResult
    stream_add: StreamAddResult
    stream_delete: CountResult
    stream_dump: StreamDumpResult
    stream_info: StreamInfoResult
    stream_len: CountResult
    stream_load: CountResult
    stream_range: StreamEntries
    stream_read: StreamReadResult
    stream_set: DoneResult
    stream_trim: CountResult
    strlen: StrLenResult
    subscribers: SubscribersResult
    topic_list: TopicListResult
    touch: CountResult
    ttl: TtlResult
    txn: TxnResult
    type: TypeResult
    upgrade_without: ClusterUpgradeResult
    usage_report: UsageReportResult
    user_list: UserListResult
    user_set: UserSetResult
    who_am_i: WhoAmIResult
    zset_add: ZSetAddResult
    zset_combine: ZSetMembersResult
    zset_count: CountResult
    zset_pop: ZSetMembersResult
    zset_random: ZSetMembersResult
    zset_range: ZSetMembersResult
    zset_rank: ZSetRankResult
    zset_remove: CountResult
    zset_remove_range: CountResult
    zset_score: ZSetScoreResult
    def __init__(self, id: _Optional[int] = ..., code: _Optional[_Union[Code, str]] = ..., message: _Optional[str] = ..., hint: _Optional[_Union[Hint, _Mapping]] = ..., revision: _Optional[int] = ..., put: _Optional[_Union[PutResult, _Mapping]] = ..., get: _Optional[_Union[GetResult, _Mapping]] = ..., append: _Optional[_Union[AppendResult, _Mapping]] = ..., getset: _Optional[_Union[GetResult, _Mapping]] = ..., getdel: _Optional[_Union[GetResult, _Mapping]] = ..., strlen: _Optional[_Union[StrLenResult, _Mapping]] = ..., get_range: _Optional[_Union[GetRangeResult, _Mapping]] = ..., set_range: _Optional[_Union[AppendResult, _Mapping]] = ..., get_many: _Optional[_Union[HashGetResult, _Mapping]] = ..., put_many: _Optional[_Union[CountResult, _Mapping]] = ..., json_read: _Optional[_Union[JsonResult, _Mapping]] = ..., json_edit: _Optional[_Union[JsonResult, _Mapping]] = ..., delete: _Optional[_Union[DeleteResult, _Mapping]] = ..., exists: _Optional[_Union[ExistsResult, _Mapping]] = ..., count: _Optional[_Union[CountResult, _Mapping]] = ..., range: _Optional[_Union[RangeResult, _Mapping]] = ..., type: _Optional[_Union[TypeResult, _Mapping]] = ..., rename: _Optional[_Union[DoneResult, _Mapping]] = ..., copy: _Optional[_Union[DoneResult, _Mapping]] = ..., touch: _Optional[_Union[CountResult, _Mapping]] = ..., expire: _Optional[_Union[DoneResult, _Mapping]] = ..., persist: _Optional[_Union[DoneResult, _Mapping]] = ..., ttl: _Optional[_Union[TtlResult, _Mapping]] = ..., key_size: _Optional[_Union[CountResult, _Mapping]] = ..., key_random: _Optional[_Union[ElementsResult, _Mapping]] = ..., database_swap: _Optional[_Union[DoneResult, _Mapping]] = ..., config_list: _Optional[_Union[ConfigListResult, _Mapping]] = ..., config_get: _Optional[_Union[ConfigGetResult, _Mapping]] = ..., config_set: _Optional[_Union[ConfigSetResult, _Mapping]] = ..., status: _Optional[_Union[StatusResult, _Mapping]] = ..., member_list: _Optional[_Union[MemberListResult, _Mapping]] = ..., cluster_upgrade: _Optional[_Union[ClusterUpgradeResult, _Mapping]] = ..., member_add: _Optional[_Union[MemberAddResult, _Mapping]] = ..., upgrade_without: _Optional[_Union[ClusterUpgradeResult, _Mapping]] = ..., counter_add: _Optional[_Union[CounterResult, _Mapping]] = ..., counter_get: _Optional[_Union[CounterResult, _Mapping]] = ..., counter_set: _Optional[_Union[CounterResult, _Mapping]] = ..., decimal_add: _Optional[_Union[ElementsResult, _Mapping]] = ..., hash_set: _Optional[_Union[CountResult, _Mapping]] = ..., hash_get: _Optional[_Union[HashGetResult, _Mapping]] = ..., hash_get_all: _Optional[_Union[HashFieldsResult, _Mapping]] = ..., hash_delete: _Optional[_Union[CountResult, _Mapping]] = ..., hash_exists: _Optional[_Union[PresentResult, _Mapping]] = ..., hash_len: _Optional[_Union[CountResult, _Mapping]] = ..., hash_add: _Optional[_Union[CounterResult, _Mapping]] = ..., hash_scan: _Optional[_Union[HashFieldsResult, _Mapping]] = ..., hash_names: _Optional[_Union[ElementsResult, _Mapping]] = ..., hash_random: _Optional[_Union[HashFieldsResult, _Mapping]] = ..., hash_expire: _Optional[_Union[NumbersResult, _Mapping]] = ..., hash_ttl: _Optional[_Union[NumbersResult, _Mapping]] = ..., list_push: _Optional[_Union[CountResult, _Mapping]] = ..., list_pop: _Optional[_Union[ElementsResult, _Mapping]] = ..., list_range: _Optional[_Union[ElementsResult, _Mapping]] = ..., list_index: _Optional[_Union[ElementsResult, _Mapping]] = ..., list_set: _Optional[_Union[DoneResult, _Mapping]] = ..., list_len: _Optional[_Union[CountResult, _Mapping]] = ..., list_insert: _Optional[_Union[CountResult, _Mapping]] = ..., list_remove: _Optional[_Union[CountResult, _Mapping]] = ..., list_trim: _Optional[_Union[CountResult, _Mapping]] = ..., list_move: _Optional[_Union[ElementsResult, _Mapping]] = ..., set_add: _Optional[_Union[CountResult, _Mapping]] = ..., set_remove: _Optional[_Union[CountResult, _Mapping]] = ..., set_has: _Optional[_Union[PresentResult, _Mapping]] = ..., set_members: _Optional[_Union[ElementsResult, _Mapping]] = ..., set_len: _Optional[_Union[CountResult, _Mapping]] = ..., set_pop: _Optional[_Union[ElementsResult, _Mapping]] = ..., set_random: _Optional[_Union[ElementsResult, _Mapping]] = ..., set_combine: _Optional[_Union[ElementsResult, _Mapping]] = ..., zset_add: _Optional[_Union[ZSetAddResult, _Mapping]] = ..., zset_remove: _Optional[_Union[CountResult, _Mapping]] = ..., zset_score: _Optional[_Union[ZSetScoreResult, _Mapping]] = ..., zset_rank: _Optional[_Union[ZSetRankResult, _Mapping]] = ..., zset_range: _Optional[_Union[ZSetMembersResult, _Mapping]] = ..., zset_count: _Optional[_Union[CountResult, _Mapping]] = ..., zset_pop: _Optional[_Union[ZSetMembersResult, _Mapping]] = ..., zset_remove_range: _Optional[_Union[CountResult, _Mapping]] = ..., zset_combine: _Optional[_Union[ZSetMembersResult, _Mapping]] = ..., zset_random: _Optional[_Union[ZSetMembersResult, _Mapping]] = ..., sort: _Optional[_Union[SortResult, _Mapping]] = ..., stream_add: _Optional[_Union[StreamAddResult, _Mapping]] = ..., stream_trim: _Optional[_Union[CountResult, _Mapping]] = ..., stream_delete: _Optional[_Union[CountResult, _Mapping]] = ..., stream_len: _Optional[_Union[CountResult, _Mapping]] = ..., stream_range: _Optional[_Union[StreamEntries, _Mapping]] = ..., stream_read: _Optional[_Union[StreamReadResult, _Mapping]] = ..., stream_set: _Optional[_Union[DoneResult, _Mapping]] = ..., stream_info: _Optional[_Union[StreamInfoResult, _Mapping]] = ..., stream_dump: _Optional[_Union[StreamDumpResult, _Mapping]] = ..., stream_load: _Optional[_Union[CountResult, _Mapping]] = ..., group_set: _Optional[_Union[DoneResult, _Mapping]] = ..., group_consumer: _Optional[_Union[CountResult, _Mapping]] = ..., group_read: _Optional[_Union[StreamReadResult, _Mapping]] = ..., group_ack: _Optional[_Union[CountResult, _Mapping]] = ..., group_claim: _Optional[_Union[GroupClaimResult, _Mapping]] = ..., group_pending: _Optional[_Union[GroupPendingResult, _Mapping]] = ..., bits: _Optional[_Union[BitsResult, _Mapping]] = ..., bits_get: _Optional[_Union[BitsResult, _Mapping]] = ..., bit_count: _Optional[_Union[CountResult, _Mapping]] = ..., bit_find: _Optional[_Union[CounterResult, _Mapping]] = ..., bit_combine: _Optional[_Union[CountResult, _Mapping]] = ..., hll_add: _Optional[_Union[DoneResult, _Mapping]] = ..., hll_count: _Optional[_Union[CountResult, _Mapping]] = ..., hll_merge: _Optional[_Union[DoneResult, _Mapping]] = ..., geo_add: _Optional[_Union[ZSetAddResult, _Mapping]] = ..., geo_get: _Optional[_Union[GeoResult, _Mapping]] = ..., geo_search: _Optional[_Union[GeoResult, _Mapping]] = ..., dump: _Optional[_Union[Content, _Mapping]] = ..., restore: _Optional[_Union[DoneResult, _Mapping]] = ..., limiter_acquire: _Optional[_Union[LimiterResult, _Mapping]] = ..., txn: _Optional[_Union[TxnResult, _Mapping]] = ..., stage: _Optional[_Union[CountResult, _Mapping]] = ..., compact: _Optional[_Union[CompactResult, _Mapping]] = ..., key_history: _Optional[_Union[KeyHistoryResult, _Mapping]] = ..., digest: _Optional[_Union[DigestResult, _Mapping]] = ..., revision_at: _Optional[_Union[RevisionAtResult, _Mapping]] = ..., session_open: _Optional[_Union[SessionOpenResult, _Mapping]] = ..., session_cancel: _Optional[_Union[DoneResult, _Mapping]] = ..., session_park: _Optional[_Union[DoneResult, _Mapping]] = ..., lease_grant: _Optional[_Union[LeaseResult, _Mapping]] = ..., lease_revoke: _Optional[_Union[CountResult, _Mapping]] = ..., lease_keep_alive: _Optional[_Union[LeaseKeepAliveResult, _Mapping]] = ..., lease_info: _Optional[_Union[LeaseInfoResult, _Mapping]] = ..., lease_list: _Optional[_Union[LeaseListResult, _Mapping]] = ..., publish: _Optional[_Union[PublishResult, _Mapping]] = ..., topic_list: _Optional[_Union[TopicListResult, _Mapping]] = ..., subscribers: _Optional[_Union[SubscribersResult, _Mapping]] = ..., snapshot_now: _Optional[_Union[SnapshotNowResult, _Mapping]] = ..., log_read: _Optional[_Union[LogReadResult, _Mapping]] = ..., login: _Optional[_Union[LoginResult, _Mapping]] = ..., who_am_i: _Optional[_Union[WhoAmIResult, _Mapping]] = ..., user_set: _Optional[_Union[UserSetResult, _Mapping]] = ..., user_list: _Optional[_Union[UserListResult, _Mapping]] = ..., role_list: _Optional[_Union[RoleListResult, _Mapping]] = ..., quota_list: _Optional[_Union[QuotaListResult, _Mapping]] = ..., auth_report: _Optional[_Union[AuthReportResult, _Mapping]] = ..., usage_report: _Optional[_Union[UsageReportResult, _Mapping]] = ..., protect_list: _Optional[_Union[ElementsResult, _Mapping]] = ..., activity: _Optional[_Union[ActivityResult, _Mapping]] = ..., script: _Optional[_Union[ScriptResult, _Mapping]] = ..., script_read: _Optional[_Union[ScriptResult, _Mapping]] = ..., script_load: _Optional[_Union[ElementsResult, _Mapping]] = ..., script_exists: _Optional[_Union[PresentResult, _Mapping]] = ..., script_flush: _Optional[_Union[CountResult, _Mapping]] = ..., library_load: _Optional[_Union[ElementsResult, _Mapping]] = ..., library_delete: _Optional[_Union[CountResult, _Mapping]] = ..., library_list: _Optional[_Union[LibraryListResult, _Mapping]] = ..., shard_get: _Optional[_Union[ShardState, _Mapping]] = ..., shard_report: _Optional[_Union[ShardReportResult, _Mapping]] = ..., move_step: _Optional[_Union[MoveRecord, _Mapping]] = ..., move_read: _Optional[_Union[MovePiece, _Mapping]] = ..., move_write: _Optional[_Union[MoveRecord, _Mapping]] = ..., link_publish: _Optional[_Union[LinkRefusals, _Mapping]] = ..., link_read: _Optional[_Union[LinkReadResult, _Mapping]] = ..., link_hello: _Optional[_Union[LinkHelloResult, _Mapping]] = ..., link_report: _Optional[_Union[LinkReportResult, _Mapping]] = ...) -> None: ...

class Request(_message.Message):
    __slots__ = ["activity", "append", "auth_report", "auth_set", "backup", "backup_resume", "bit_combine", "bit_count", "bit_find", "bits", "bits_get", "by_redis", "cache_use", "cluster_upgrade", "compact", "config_get", "config_list", "config_set", "copy", "count", "counter_add", "counter_get", "counter_set", "database_swap", "deadline_ms", "decimal_add", "delete", "digest", "dump", "exists", "expire", "geo_add", "geo_get", "geo_search", "get", "get_many", "get_range", "getdel", "getset", "group_ack", "group_claim", "group_consumer", "group_pending", "group_read", "group_set", "hash_add", "hash_delete", "hash_exists", "hash_expire", "hash_get", "hash_get_all", "hash_len", "hash_names", "hash_random", "hash_scan", "hash_set", "hash_ttl", "history_hold", "hll_add", "hll_count", "hll_merge", "id", "identity", "is_short", "json_edit", "json_read", "key_history", "key_random", "key_size", "leader_transfer", "lease_grant", "lease_info", "lease_keep_alive", "lease_list", "lease_revoke", "library_delete", "library_list", "library_load", "limiter_acquire", "link_hello", "link_publish", "link_read", "link_report", "list_index", "list_insert", "list_len", "list_move", "list_pop", "list_push", "list_range", "list_remove", "list_set", "list_trim", "log_read", "login", "member_add", "member_list", "member_promote", "member_remove", "member_update", "move_read", "move_step", "move_write", "persist", "protect", "protect_list", "publish", "put", "put_many", "quota_list", "quota_set", "range", "rename", "reply_mib", "restore", "restored", "revision_at", "role_delete", "role_list", "role_set", "script", "script_exists", "script_flush", "script_load", "script_read", "serializable", "session", "session_cancel", "session_close", "session_open", "session_park", "session_renew", "set_add", "set_combine", "set_has", "set_len", "set_members", "set_pop", "set_random", "set_range", "set_remove", "shard_get", "shard_report", "shard_set", "snapshot_now", "sort", "stage", "status", "stream_add", "stream_delete", "stream_dump", "stream_info", "stream_len", "stream_load", "stream_range", "stream_read", "stream_set", "stream_trim", "strlen", "subscribe", "subscribers", "subscribers_set", "topic_list", "touch", "ttl", "txn", "type", "upgrade_without", "usage_report", "user_delete", "user_list", "user_set", "watch", "who_am_i", "zset_add", "zset_combine", "zset_count", "zset_pop", "zset_random", "zset_range", "zset_rank", "zset_remove", "zset_remove_range", "zset_score"]
    ACTIVITY_FIELD_NUMBER: _ClassVar[int]
    APPEND_FIELD_NUMBER: _ClassVar[int]
    AUTH_REPORT_FIELD_NUMBER: _ClassVar[int]
    AUTH_SET_FIELD_NUMBER: _ClassVar[int]
    BACKUP_FIELD_NUMBER: _ClassVar[int]
    BACKUP_RESUME_FIELD_NUMBER: _ClassVar[int]
    BITS_FIELD_NUMBER: _ClassVar[int]
    BITS_GET_FIELD_NUMBER: _ClassVar[int]
    BIT_COMBINE_FIELD_NUMBER: _ClassVar[int]
    BIT_COUNT_FIELD_NUMBER: _ClassVar[int]
    BIT_FIND_FIELD_NUMBER: _ClassVar[int]
    BY_REDIS_FIELD_NUMBER: _ClassVar[int]
    CACHE_USE_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_UPGRADE_FIELD_NUMBER: _ClassVar[int]
    COMPACT_FIELD_NUMBER: _ClassVar[int]
    CONFIG_GET_FIELD_NUMBER: _ClassVar[int]
    CONFIG_LIST_FIELD_NUMBER: _ClassVar[int]
    CONFIG_SET_FIELD_NUMBER: _ClassVar[int]
    COPY_FIELD_NUMBER: _ClassVar[int]
    COUNTER_ADD_FIELD_NUMBER: _ClassVar[int]
    COUNTER_GET_FIELD_NUMBER: _ClassVar[int]
    COUNTER_SET_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    DATABASE_SWAP_FIELD_NUMBER: _ClassVar[int]
    DEADLINE_MS_FIELD_NUMBER: _ClassVar[int]
    DECIMAL_ADD_FIELD_NUMBER: _ClassVar[int]
    DELETE_FIELD_NUMBER: _ClassVar[int]
    DIGEST_FIELD_NUMBER: _ClassVar[int]
    DUMP_FIELD_NUMBER: _ClassVar[int]
    EXISTS_FIELD_NUMBER: _ClassVar[int]
    EXPIRE_FIELD_NUMBER: _ClassVar[int]
    GEO_ADD_FIELD_NUMBER: _ClassVar[int]
    GEO_GET_FIELD_NUMBER: _ClassVar[int]
    GEO_SEARCH_FIELD_NUMBER: _ClassVar[int]
    GETDEL_FIELD_NUMBER: _ClassVar[int]
    GETSET_FIELD_NUMBER: _ClassVar[int]
    GET_FIELD_NUMBER: _ClassVar[int]
    GET_MANY_FIELD_NUMBER: _ClassVar[int]
    GET_RANGE_FIELD_NUMBER: _ClassVar[int]
    GROUP_ACK_FIELD_NUMBER: _ClassVar[int]
    GROUP_CLAIM_FIELD_NUMBER: _ClassVar[int]
    GROUP_CONSUMER_FIELD_NUMBER: _ClassVar[int]
    GROUP_PENDING_FIELD_NUMBER: _ClassVar[int]
    GROUP_READ_FIELD_NUMBER: _ClassVar[int]
    GROUP_SET_FIELD_NUMBER: _ClassVar[int]
    HASH_ADD_FIELD_NUMBER: _ClassVar[int]
    HASH_DELETE_FIELD_NUMBER: _ClassVar[int]
    HASH_EXISTS_FIELD_NUMBER: _ClassVar[int]
    HASH_EXPIRE_FIELD_NUMBER: _ClassVar[int]
    HASH_GET_ALL_FIELD_NUMBER: _ClassVar[int]
    HASH_GET_FIELD_NUMBER: _ClassVar[int]
    HASH_LEN_FIELD_NUMBER: _ClassVar[int]
    HASH_NAMES_FIELD_NUMBER: _ClassVar[int]
    HASH_RANDOM_FIELD_NUMBER: _ClassVar[int]
    HASH_SCAN_FIELD_NUMBER: _ClassVar[int]
    HASH_SET_FIELD_NUMBER: _ClassVar[int]
    HASH_TTL_FIELD_NUMBER: _ClassVar[int]
    HISTORY_HOLD_FIELD_NUMBER: _ClassVar[int]
    HLL_ADD_FIELD_NUMBER: _ClassVar[int]
    HLL_COUNT_FIELD_NUMBER: _ClassVar[int]
    HLL_MERGE_FIELD_NUMBER: _ClassVar[int]
    IDENTITY_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    IS_SHORT_FIELD_NUMBER: _ClassVar[int]
    JSON_EDIT_FIELD_NUMBER: _ClassVar[int]
    JSON_READ_FIELD_NUMBER: _ClassVar[int]
    KEY_HISTORY_FIELD_NUMBER: _ClassVar[int]
    KEY_RANDOM_FIELD_NUMBER: _ClassVar[int]
    KEY_SIZE_FIELD_NUMBER: _ClassVar[int]
    LEADER_TRANSFER_FIELD_NUMBER: _ClassVar[int]
    LEASE_GRANT_FIELD_NUMBER: _ClassVar[int]
    LEASE_INFO_FIELD_NUMBER: _ClassVar[int]
    LEASE_KEEP_ALIVE_FIELD_NUMBER: _ClassVar[int]
    LEASE_LIST_FIELD_NUMBER: _ClassVar[int]
    LEASE_REVOKE_FIELD_NUMBER: _ClassVar[int]
    LIBRARY_DELETE_FIELD_NUMBER: _ClassVar[int]
    LIBRARY_LIST_FIELD_NUMBER: _ClassVar[int]
    LIBRARY_LOAD_FIELD_NUMBER: _ClassVar[int]
    LIMITER_ACQUIRE_FIELD_NUMBER: _ClassVar[int]
    LINK_HELLO_FIELD_NUMBER: _ClassVar[int]
    LINK_PUBLISH_FIELD_NUMBER: _ClassVar[int]
    LINK_READ_FIELD_NUMBER: _ClassVar[int]
    LINK_REPORT_FIELD_NUMBER: _ClassVar[int]
    LIST_INDEX_FIELD_NUMBER: _ClassVar[int]
    LIST_INSERT_FIELD_NUMBER: _ClassVar[int]
    LIST_LEN_FIELD_NUMBER: _ClassVar[int]
    LIST_MOVE_FIELD_NUMBER: _ClassVar[int]
    LIST_POP_FIELD_NUMBER: _ClassVar[int]
    LIST_PUSH_FIELD_NUMBER: _ClassVar[int]
    LIST_RANGE_FIELD_NUMBER: _ClassVar[int]
    LIST_REMOVE_FIELD_NUMBER: _ClassVar[int]
    LIST_SET_FIELD_NUMBER: _ClassVar[int]
    LIST_TRIM_FIELD_NUMBER: _ClassVar[int]
    LOGIN_FIELD_NUMBER: _ClassVar[int]
    LOG_READ_FIELD_NUMBER: _ClassVar[int]
    MEMBER_ADD_FIELD_NUMBER: _ClassVar[int]
    MEMBER_LIST_FIELD_NUMBER: _ClassVar[int]
    MEMBER_PROMOTE_FIELD_NUMBER: _ClassVar[int]
    MEMBER_REMOVE_FIELD_NUMBER: _ClassVar[int]
    MEMBER_UPDATE_FIELD_NUMBER: _ClassVar[int]
    MOVE_READ_FIELD_NUMBER: _ClassVar[int]
    MOVE_STEP_FIELD_NUMBER: _ClassVar[int]
    MOVE_WRITE_FIELD_NUMBER: _ClassVar[int]
    PERSIST_FIELD_NUMBER: _ClassVar[int]
    PROTECT_FIELD_NUMBER: _ClassVar[int]
    PROTECT_LIST_FIELD_NUMBER: _ClassVar[int]
    PUBLISH_FIELD_NUMBER: _ClassVar[int]
    PUT_FIELD_NUMBER: _ClassVar[int]
    PUT_MANY_FIELD_NUMBER: _ClassVar[int]
    QUOTA_LIST_FIELD_NUMBER: _ClassVar[int]
    QUOTA_SET_FIELD_NUMBER: _ClassVar[int]
    RANGE_FIELD_NUMBER: _ClassVar[int]
    RENAME_FIELD_NUMBER: _ClassVar[int]
    REPLY_MIB_FIELD_NUMBER: _ClassVar[int]
    RESTORED_FIELD_NUMBER: _ClassVar[int]
    RESTORE_FIELD_NUMBER: _ClassVar[int]
    REVISION_AT_FIELD_NUMBER: _ClassVar[int]
    ROLE_DELETE_FIELD_NUMBER: _ClassVar[int]
    ROLE_LIST_FIELD_NUMBER: _ClassVar[int]
    ROLE_SET_FIELD_NUMBER: _ClassVar[int]
    SCRIPT_EXISTS_FIELD_NUMBER: _ClassVar[int]
    SCRIPT_FIELD_NUMBER: _ClassVar[int]
    SCRIPT_FLUSH_FIELD_NUMBER: _ClassVar[int]
    SCRIPT_LOAD_FIELD_NUMBER: _ClassVar[int]
    SCRIPT_READ_FIELD_NUMBER: _ClassVar[int]
    SERIALIZABLE_FIELD_NUMBER: _ClassVar[int]
    SESSION_CANCEL_FIELD_NUMBER: _ClassVar[int]
    SESSION_CLOSE_FIELD_NUMBER: _ClassVar[int]
    SESSION_FIELD_NUMBER: _ClassVar[int]
    SESSION_OPEN_FIELD_NUMBER: _ClassVar[int]
    SESSION_PARK_FIELD_NUMBER: _ClassVar[int]
    SESSION_RENEW_FIELD_NUMBER: _ClassVar[int]
    SET_ADD_FIELD_NUMBER: _ClassVar[int]
    SET_COMBINE_FIELD_NUMBER: _ClassVar[int]
    SET_HAS_FIELD_NUMBER: _ClassVar[int]
    SET_LEN_FIELD_NUMBER: _ClassVar[int]
    SET_MEMBERS_FIELD_NUMBER: _ClassVar[int]
    SET_POP_FIELD_NUMBER: _ClassVar[int]
    SET_RANDOM_FIELD_NUMBER: _ClassVar[int]
    SET_RANGE_FIELD_NUMBER: _ClassVar[int]
    SET_REMOVE_FIELD_NUMBER: _ClassVar[int]
    SHARD_GET_FIELD_NUMBER: _ClassVar[int]
    SHARD_REPORT_FIELD_NUMBER: _ClassVar[int]
    SHARD_SET_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_NOW_FIELD_NUMBER: _ClassVar[int]
    SORT_FIELD_NUMBER: _ClassVar[int]
    STAGE_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    STREAM_ADD_FIELD_NUMBER: _ClassVar[int]
    STREAM_DELETE_FIELD_NUMBER: _ClassVar[int]
    STREAM_DUMP_FIELD_NUMBER: _ClassVar[int]
    STREAM_INFO_FIELD_NUMBER: _ClassVar[int]
    STREAM_LEN_FIELD_NUMBER: _ClassVar[int]
    STREAM_LOAD_FIELD_NUMBER: _ClassVar[int]
    STREAM_RANGE_FIELD_NUMBER: _ClassVar[int]
    STREAM_READ_FIELD_NUMBER: _ClassVar[int]
    STREAM_SET_FIELD_NUMBER: _ClassVar[int]
    STREAM_TRIM_FIELD_NUMBER: _ClassVar[int]
    STRLEN_FIELD_NUMBER: _ClassVar[int]
    SUBSCRIBERS_FIELD_NUMBER: _ClassVar[int]
    SUBSCRIBERS_SET_FIELD_NUMBER: _ClassVar[int]
    SUBSCRIBE_FIELD_NUMBER: _ClassVar[int]
    TOPIC_LIST_FIELD_NUMBER: _ClassVar[int]
    TOUCH_FIELD_NUMBER: _ClassVar[int]
    TTL_FIELD_NUMBER: _ClassVar[int]
    TXN_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    UPGRADE_WITHOUT_FIELD_NUMBER: _ClassVar[int]
    USAGE_REPORT_FIELD_NUMBER: _ClassVar[int]
    USER_DELETE_FIELD_NUMBER: _ClassVar[int]
    USER_LIST_FIELD_NUMBER: _ClassVar[int]
    USER_SET_FIELD_NUMBER: _ClassVar[int]
    WATCH_FIELD_NUMBER: _ClassVar[int]
    WHO_AM_I_FIELD_NUMBER: _ClassVar[int]
    ZSET_ADD_FIELD_NUMBER: _ClassVar[int]
    ZSET_COMBINE_FIELD_NUMBER: _ClassVar[int]
    ZSET_COUNT_FIELD_NUMBER: _ClassVar[int]
    ZSET_POP_FIELD_NUMBER: _ClassVar[int]
    ZSET_RANDOM_FIELD_NUMBER: _ClassVar[int]
    ZSET_RANGE_FIELD_NUMBER: _ClassVar[int]
    ZSET_RANK_FIELD_NUMBER: _ClassVar[int]
    ZSET_REMOVE_FIELD_NUMBER: _ClassVar[int]
    ZSET_REMOVE_RANGE_FIELD_NUMBER: _ClassVar[int]
    ZSET_SCORE_FIELD_NUMBER: _ClassVar[int]
    activity: Activity
    append: Append
    auth_report: AuthReport
    auth_set: AuthSet
    backup: Backup
    backup_resume: BackupResume
    bit_combine: BitCombine
    bit_count: BitCount
    bit_find: BitFind
    bits: Bits
    bits_get: BitsGet
    by_redis: bool
    cache_use: CacheUse
    cluster_upgrade: ClusterUpgrade
    compact: Compact
    config_get: ConfigGet
    config_list: ConfigList
    config_set: ConfigSet
    copy: Copy
    count: Count
    counter_add: CounterAdd
    counter_get: CounterGet
    counter_set: CounterSet
    database_swap: DatabaseSwap
    deadline_ms: int
    decimal_add: DecimalAdd
    delete: Delete
    digest: Digest
    dump: Dump
    exists: Exists
    expire: Expire
    geo_add: GeoAdd
    geo_get: GeoGet
    geo_search: GeoSearch
    get: Get
    get_many: GetMany
    get_range: GetRange
    getdel: GetDel
    getset: GetSet
    group_ack: GroupAck
    group_claim: GroupClaim
    group_consumer: GroupConsumer
    group_pending: GroupPending
    group_read: GroupRead
    group_set: GroupSet
    hash_add: HashAdd
    hash_delete: HashDelete
    hash_exists: HashExists
    hash_expire: HashExpire
    hash_get: HashGet
    hash_get_all: HashGetAll
    hash_len: HashLen
    hash_names: HashNames
    hash_random: HashRandom
    hash_scan: HashScan
    hash_set: HashSet
    hash_ttl: HashTtl
    history_hold: HistoryHold
    hll_add: HllAdd
    hll_count: HllCount
    hll_merge: HllMerge
    id: int
    identity: int
    is_short: bool
    json_edit: JsonEdit
    json_read: JsonRead
    key_history: KeyHistory
    key_random: KeyRandom
    key_size: KeySize
    leader_transfer: LeaderTransfer
    lease_grant: LeaseGrant
    lease_info: LeaseInfo
    lease_keep_alive: LeaseKeepAlive
    lease_list: LeaseList
    lease_revoke: LeaseRevoke
    library_delete: LibraryDelete
    library_list: LibraryList
    library_load: LibraryLoad
    limiter_acquire: LimiterAcquire
    link_hello: LinkHello
    link_publish: LinkPublish
    link_read: LinkRead
    link_report: LinkReport
    list_index: ListIndex
    list_insert: ListInsert
    list_len: ListLen
    list_move: ListMove
    list_pop: ListPop
    list_push: ListPush
    list_range: ListRange
    list_remove: ListRemove
    list_set: ListSet
    list_trim: ListTrim
    log_read: LogRead
    login: Login
    member_add: MemberAdd
    member_list: MemberList
    member_promote: MemberPromote
    member_remove: MemberRemove
    member_update: MemberUpdate
    move_read: MoveRead
    move_step: MoveStep
    move_write: MoveWrite
    persist: Persist
    protect: Protect
    protect_list: ProtectList
    publish: Publish
    put: Put
    put_many: PutMany
    quota_list: QuotaList
    quota_set: QuotaSet
    range: Range
    rename: Rename
    reply_mib: int
    restore: Restore
    restored: Restored
    revision_at: RevisionAt
    role_delete: RoleDelete
    role_list: RoleList
    role_set: RoleSet
    script: Script
    script_exists: ScriptExists
    script_flush: ScriptFlush
    script_load: ScriptLoad
    script_read: Script
    serializable: bool
    session: SessionStamp
    session_cancel: SessionCancel
    session_close: SessionClose
    session_open: SessionOpen
    session_park: SessionPark
    session_renew: SessionRenew
    set_add: SetAdd
    set_combine: SetCombine
    set_has: SetHas
    set_len: SetLen
    set_members: SetMembers
    set_pop: SetPop
    set_random: SetRandom
    set_range: SetRange
    set_remove: SetRemove
    shard_get: ShardGet
    shard_report: ShardReport
    shard_set: ShardSet
    snapshot_now: SnapshotNow
    sort: Sort
    stage: Stage
    status: Status
    stream_add: StreamAdd
    stream_delete: StreamDelete
    stream_dump: StreamDump
    stream_info: StreamInfo
    stream_len: StreamLen
    stream_load: StreamLoad
    stream_range: StreamRange
    stream_read: StreamRead
    stream_set: StreamSet
    stream_trim: StreamTrim
    strlen: StrLen
    subscribe: Subscribe
    subscribers: Subscribers
    subscribers_set: SubscribersSet
    topic_list: TopicList
    touch: Touch
    ttl: Ttl
    txn: Txn
    type: TypeOf
    upgrade_without: UpgradeWithout
    usage_report: UsageReport
    user_delete: UserDelete
    user_list: UserList
    user_set: UserSet
    watch: Watch
    who_am_i: WhoAmI
    zset_add: ZSetAdd
    zset_combine: ZSetCombine
    zset_count: ZSetCount
    zset_pop: ZSetPop
    zset_random: ZSetRandom
    zset_range: ZSetRange
    zset_rank: ZSetRank
    zset_remove: ZSetRemove
    zset_remove_range: ZSetRemoveRange
    zset_score: ZSetScore
    def __init__(self, id: _Optional[int] = ..., deadline_ms: _Optional[int] = ..., serializable: _Optional[bool] = ..., session: _Optional[_Union[SessionStamp, _Mapping]] = ..., identity: _Optional[int] = ..., by_redis: _Optional[bool] = ..., is_short: _Optional[bool] = ..., reply_mib: _Optional[int] = ..., put: _Optional[_Union[Put, _Mapping]] = ..., get: _Optional[_Union[Get, _Mapping]] = ..., append: _Optional[_Union[Append, _Mapping]] = ..., getset: _Optional[_Union[GetSet, _Mapping]] = ..., getdel: _Optional[_Union[GetDel, _Mapping]] = ..., strlen: _Optional[_Union[StrLen, _Mapping]] = ..., get_range: _Optional[_Union[GetRange, _Mapping]] = ..., set_range: _Optional[_Union[SetRange, _Mapping]] = ..., get_many: _Optional[_Union[GetMany, _Mapping]] = ..., put_many: _Optional[_Union[PutMany, _Mapping]] = ..., json_read: _Optional[_Union[JsonRead, _Mapping]] = ..., json_edit: _Optional[_Union[JsonEdit, _Mapping]] = ..., delete: _Optional[_Union[Delete, _Mapping]] = ..., exists: _Optional[_Union[Exists, _Mapping]] = ..., count: _Optional[_Union[Count, _Mapping]] = ..., range: _Optional[_Union[Range, _Mapping]] = ..., type: _Optional[_Union[TypeOf, _Mapping]] = ..., rename: _Optional[_Union[Rename, _Mapping]] = ..., copy: _Optional[_Union[Copy, _Mapping]] = ..., touch: _Optional[_Union[Touch, _Mapping]] = ..., expire: _Optional[_Union[Expire, _Mapping]] = ..., persist: _Optional[_Union[Persist, _Mapping]] = ..., ttl: _Optional[_Union[Ttl, _Mapping]] = ..., key_size: _Optional[_Union[KeySize, _Mapping]] = ..., key_random: _Optional[_Union[KeyRandom, _Mapping]] = ..., database_swap: _Optional[_Union[DatabaseSwap, _Mapping]] = ..., cache_use: _Optional[_Union[CacheUse, _Mapping]] = ..., config_list: _Optional[_Union[ConfigList, _Mapping]] = ..., config_get: _Optional[_Union[ConfigGet, _Mapping]] = ..., config_set: _Optional[_Union[ConfigSet, _Mapping]] = ..., status: _Optional[_Union[Status, _Mapping]] = ..., member_list: _Optional[_Union[MemberList, _Mapping]] = ..., leader_transfer: _Optional[_Union[LeaderTransfer, _Mapping]] = ..., cluster_upgrade: _Optional[_Union[ClusterUpgrade, _Mapping]] = ..., restored: _Optional[_Union[Restored, _Mapping]] = ..., member_add: _Optional[_Union[MemberAdd, _Mapping]] = ..., member_remove: _Optional[_Union[MemberRemove, _Mapping]] = ..., member_promote: _Optional[_Union[MemberPromote, _Mapping]] = ..., member_update: _Optional[_Union[MemberUpdate, _Mapping]] = ..., upgrade_without: _Optional[_Union[UpgradeWithout, _Mapping]] = ..., counter_add: _Optional[_Union[CounterAdd, _Mapping]] = ..., counter_get: _Optional[_Union[CounterGet, _Mapping]] = ..., counter_set: _Optional[_Union[CounterSet, _Mapping]] = ..., decimal_add: _Optional[_Union[DecimalAdd, _Mapping]] = ..., hash_set: _Optional[_Union[HashSet, _Mapping]] = ..., hash_get: _Optional[_Union[HashGet, _Mapping]] = ..., hash_get_all: _Optional[_Union[HashGetAll, _Mapping]] = ..., hash_delete: _Optional[_Union[HashDelete, _Mapping]] = ..., hash_exists: _Optional[_Union[HashExists, _Mapping]] = ..., hash_len: _Optional[_Union[HashLen, _Mapping]] = ..., hash_add: _Optional[_Union[HashAdd, _Mapping]] = ..., hash_scan: _Optional[_Union[HashScan, _Mapping]] = ..., hash_names: _Optional[_Union[HashNames, _Mapping]] = ..., hash_random: _Optional[_Union[HashRandom, _Mapping]] = ..., hash_expire: _Optional[_Union[HashExpire, _Mapping]] = ..., hash_ttl: _Optional[_Union[HashTtl, _Mapping]] = ..., list_push: _Optional[_Union[ListPush, _Mapping]] = ..., list_pop: _Optional[_Union[ListPop, _Mapping]] = ..., list_range: _Optional[_Union[ListRange, _Mapping]] = ..., list_index: _Optional[_Union[ListIndex, _Mapping]] = ..., list_set: _Optional[_Union[ListSet, _Mapping]] = ..., list_len: _Optional[_Union[ListLen, _Mapping]] = ..., list_insert: _Optional[_Union[ListInsert, _Mapping]] = ..., list_remove: _Optional[_Union[ListRemove, _Mapping]] = ..., list_trim: _Optional[_Union[ListTrim, _Mapping]] = ..., list_move: _Optional[_Union[ListMove, _Mapping]] = ..., set_add: _Optional[_Union[SetAdd, _Mapping]] = ..., set_remove: _Optional[_Union[SetRemove, _Mapping]] = ..., set_has: _Optional[_Union[SetHas, _Mapping]] = ..., set_members: _Optional[_Union[SetMembers, _Mapping]] = ..., set_len: _Optional[_Union[SetLen, _Mapping]] = ..., set_pop: _Optional[_Union[SetPop, _Mapping]] = ..., set_random: _Optional[_Union[SetRandom, _Mapping]] = ..., set_combine: _Optional[_Union[SetCombine, _Mapping]] = ..., zset_add: _Optional[_Union[ZSetAdd, _Mapping]] = ..., zset_remove: _Optional[_Union[ZSetRemove, _Mapping]] = ..., zset_score: _Optional[_Union[ZSetScore, _Mapping]] = ..., zset_rank: _Optional[_Union[ZSetRank, _Mapping]] = ..., zset_range: _Optional[_Union[ZSetRange, _Mapping]] = ..., zset_count: _Optional[_Union[ZSetCount, _Mapping]] = ..., zset_pop: _Optional[_Union[ZSetPop, _Mapping]] = ..., zset_remove_range: _Optional[_Union[ZSetRemoveRange, _Mapping]] = ..., zset_combine: _Optional[_Union[ZSetCombine, _Mapping]] = ..., zset_random: _Optional[_Union[ZSetRandom, _Mapping]] = ..., sort: _Optional[_Union[Sort, _Mapping]] = ..., stream_add: _Optional[_Union[StreamAdd, _Mapping]] = ..., stream_trim: _Optional[_Union[StreamTrim, _Mapping]] = ..., stream_delete: _Optional[_Union[StreamDelete, _Mapping]] = ..., stream_len: _Optional[_Union[StreamLen, _Mapping]] = ..., stream_range: _Optional[_Union[StreamRange, _Mapping]] = ..., stream_read: _Optional[_Union[StreamRead, _Mapping]] = ..., stream_set: _Optional[_Union[StreamSet, _Mapping]] = ..., stream_info: _Optional[_Union[StreamInfo, _Mapping]] = ..., stream_dump: _Optional[_Union[StreamDump, _Mapping]] = ..., stream_load: _Optional[_Union[StreamLoad, _Mapping]] = ..., group_set: _Optional[_Union[GroupSet, _Mapping]] = ..., group_consumer: _Optional[_Union[GroupConsumer, _Mapping]] = ..., group_read: _Optional[_Union[GroupRead, _Mapping]] = ..., group_ack: _Optional[_Union[GroupAck, _Mapping]] = ..., group_claim: _Optional[_Union[GroupClaim, _Mapping]] = ..., group_pending: _Optional[_Union[GroupPending, _Mapping]] = ..., bits: _Optional[_Union[Bits, _Mapping]] = ..., bits_get: _Optional[_Union[BitsGet, _Mapping]] = ..., bit_count: _Optional[_Union[BitCount, _Mapping]] = ..., bit_find: _Optional[_Union[BitFind, _Mapping]] = ..., bit_combine: _Optional[_Union[BitCombine, _Mapping]] = ..., hll_add: _Optional[_Union[HllAdd, _Mapping]] = ..., hll_count: _Optional[_Union[HllCount, _Mapping]] = ..., hll_merge: _Optional[_Union[HllMerge, _Mapping]] = ..., geo_add: _Optional[_Union[GeoAdd, _Mapping]] = ..., geo_get: _Optional[_Union[GeoGet, _Mapping]] = ..., geo_search: _Optional[_Union[GeoSearch, _Mapping]] = ..., dump: _Optional[_Union[Dump, _Mapping]] = ..., restore: _Optional[_Union[Restore, _Mapping]] = ..., limiter_acquire: _Optional[_Union[LimiterAcquire, _Mapping]] = ..., txn: _Optional[_Union[Txn, _Mapping]] = ..., stage: _Optional[_Union[Stage, _Mapping]] = ..., compact: _Optional[_Union[Compact, _Mapping]] = ..., key_history: _Optional[_Union[KeyHistory, _Mapping]] = ..., digest: _Optional[_Union[Digest, _Mapping]] = ..., revision_at: _Optional[_Union[RevisionAt, _Mapping]] = ..., history_hold: _Optional[_Union[HistoryHold, _Mapping]] = ..., session_open: _Optional[_Union[SessionOpen, _Mapping]] = ..., session_renew: _Optional[_Union[SessionRenew, _Mapping]] = ..., session_close: _Optional[_Union[SessionClose, _Mapping]] = ..., session_cancel: _Optional[_Union[SessionCancel, _Mapping]] = ..., session_park: _Optional[_Union[SessionPark, _Mapping]] = ..., lease_grant: _Optional[_Union[LeaseGrant, _Mapping]] = ..., lease_revoke: _Optional[_Union[LeaseRevoke, _Mapping]] = ..., lease_keep_alive: _Optional[_Union[LeaseKeepAlive, _Mapping]] = ..., lease_info: _Optional[_Union[LeaseInfo, _Mapping]] = ..., lease_list: _Optional[_Union[LeaseList, _Mapping]] = ..., watch: _Optional[_Union[Watch, _Mapping]] = ..., publish: _Optional[_Union[Publish, _Mapping]] = ..., subscribe: _Optional[_Union[Subscribe, _Mapping]] = ..., topic_list: _Optional[_Union[TopicList, _Mapping]] = ..., subscribers: _Optional[_Union[Subscribers, _Mapping]] = ..., subscribers_set: _Optional[_Union[SubscribersSet, _Mapping]] = ..., backup: _Optional[_Union[Backup, _Mapping]] = ..., snapshot_now: _Optional[_Union[SnapshotNow, _Mapping]] = ..., backup_resume: _Optional[_Union[BackupResume, _Mapping]] = ..., log_read: _Optional[_Union[LogRead, _Mapping]] = ..., login: _Optional[_Union[Login, _Mapping]] = ..., who_am_i: _Optional[_Union[WhoAmI, _Mapping]] = ..., auth_set: _Optional[_Union[AuthSet, _Mapping]] = ..., user_set: _Optional[_Union[UserSet, _Mapping]] = ..., user_delete: _Optional[_Union[UserDelete, _Mapping]] = ..., user_list: _Optional[_Union[UserList, _Mapping]] = ..., role_set: _Optional[_Union[RoleSet, _Mapping]] = ..., role_delete: _Optional[_Union[RoleDelete, _Mapping]] = ..., role_list: _Optional[_Union[RoleList, _Mapping]] = ..., quota_set: _Optional[_Union[QuotaSet, _Mapping]] = ..., quota_list: _Optional[_Union[QuotaList, _Mapping]] = ..., auth_report: _Optional[_Union[AuthReport, _Mapping]] = ..., usage_report: _Optional[_Union[UsageReport, _Mapping]] = ..., protect: _Optional[_Union[Protect, _Mapping]] = ..., protect_list: _Optional[_Union[ProtectList, _Mapping]] = ..., activity: _Optional[_Union[Activity, _Mapping]] = ..., script: _Optional[_Union[Script, _Mapping]] = ..., script_read: _Optional[_Union[Script, _Mapping]] = ..., script_load: _Optional[_Union[ScriptLoad, _Mapping]] = ..., script_exists: _Optional[_Union[ScriptExists, _Mapping]] = ..., script_flush: _Optional[_Union[ScriptFlush, _Mapping]] = ..., library_load: _Optional[_Union[LibraryLoad, _Mapping]] = ..., library_delete: _Optional[_Union[LibraryDelete, _Mapping]] = ..., library_list: _Optional[_Union[LibraryList, _Mapping]] = ..., shard_get: _Optional[_Union[ShardGet, _Mapping]] = ..., shard_set: _Optional[_Union[ShardSet, _Mapping]] = ..., shard_report: _Optional[_Union[ShardReport, _Mapping]] = ..., move_step: _Optional[_Union[MoveStep, _Mapping]] = ..., move_read: _Optional[_Union[MoveRead, _Mapping]] = ..., move_write: _Optional[_Union[MoveWrite, _Mapping]] = ..., link_publish: _Optional[_Union[LinkPublish, _Mapping]] = ..., link_read: _Optional[_Union[LinkRead, _Mapping]] = ..., link_hello: _Optional[_Union[LinkHello, _Mapping]] = ..., link_report: _Optional[_Union[LinkReport, _Mapping]] = ...) -> None: ...

class Restore(_message.Message):
    __slots__ = ["content", "continues", "if_absent", "key", "tail", "ttl_ms", "until_ms"]
    CONTENT_FIELD_NUMBER: _ClassVar[int]
    CONTINUES_FIELD_NUMBER: _ClassVar[int]
    IF_ABSENT_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    TAIL_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    content: Content
    continues: bool
    if_absent: bool
    key: bytes
    tail: bytes
    ttl_ms: int
    until_ms: int
    def __init__(self, key: _Optional[bytes] = ..., content: _Optional[_Union[Content, _Mapping]] = ..., if_absent: _Optional[bool] = ..., ttl_ms: _Optional[int] = ..., until_ms: _Optional[int] = ..., continues: _Optional[bool] = ..., tail: _Optional[bytes] = ...) -> None: ...

class Restored(_message.Message):
    __slots__ = ["boundary", "now_us", "revision"]
    BOUNDARY_FIELD_NUMBER: _ClassVar[int]
    NOW_US_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    boundary: int
    now_us: int
    revision: int
    def __init__(self, now_us: _Optional[int] = ..., boundary: _Optional[int] = ..., revision: _Optional[int] = ...) -> None: ...

class RevisionAt(_message.Message):
    __slots__ = ["ago_ms", "unix_ms"]
    AGO_MS_FIELD_NUMBER: _ClassVar[int]
    UNIX_MS_FIELD_NUMBER: _ClassVar[int]
    ago_ms: int
    unix_ms: int
    def __init__(self, unix_ms: _Optional[int] = ..., ago_ms: _Optional[int] = ...) -> None: ...

class RevisionAtResult(_message.Message):
    __slots__ = ["revision", "unix_ms"]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    UNIX_MS_FIELD_NUMBER: _ClassVar[int]
    revision: int
    unix_ms: int
    def __init__(self, revision: _Optional[int] = ..., unix_ms: _Optional[int] = ...) -> None: ...

class Role(_message.Message):
    __slots__ = ["audit", "grants", "name", "operate"]
    AUDIT_FIELD_NUMBER: _ClassVar[int]
    GRANTS_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    OPERATE_FIELD_NUMBER: _ClassVar[int]
    audit: bool
    grants: _containers.RepeatedCompositeFieldContainer[Grant]
    name: str
    operate: bool
    def __init__(self, name: _Optional[str] = ..., grants: _Optional[_Iterable[_Union[Grant, _Mapping]]] = ..., operate: _Optional[bool] = ..., audit: _Optional[bool] = ...) -> None: ...

class RoleDelete(_message.Message):
    __slots__ = ["name"]
    NAME_FIELD_NUMBER: _ClassVar[int]
    name: str
    def __init__(self, name: _Optional[str] = ...) -> None: ...

class RoleList(_message.Message):
    __slots__ = ["cursor", "limit", "name"]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    cursor: str
    limit: int
    name: str
    def __init__(self, name: _Optional[str] = ..., cursor: _Optional[str] = ..., limit: _Optional[int] = ...) -> None: ...

class RoleListResult(_message.Message):
    __slots__ = ["more", "roles", "root_added"]
    MORE_FIELD_NUMBER: _ClassVar[int]
    ROLES_FIELD_NUMBER: _ClassVar[int]
    ROOT_ADDED_FIELD_NUMBER: _ClassVar[int]
    more: bool
    roles: _containers.RepeatedCompositeFieldContainer[Role]
    root_added: bool
    def __init__(self, roles: _Optional[_Iterable[_Union[Role, _Mapping]]] = ..., more: _Optional[bool] = ..., root_added: _Optional[bool] = ...) -> None: ...

class RoleSet(_message.Message):
    __slots__ = ["audit", "grants", "if_absent", "if_present", "name", "operate", "root_added"]
    AUDIT_FIELD_NUMBER: _ClassVar[int]
    GRANTS_FIELD_NUMBER: _ClassVar[int]
    IF_ABSENT_FIELD_NUMBER: _ClassVar[int]
    IF_PRESENT_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    OPERATE_FIELD_NUMBER: _ClassVar[int]
    ROOT_ADDED_FIELD_NUMBER: _ClassVar[int]
    audit: bool
    grants: GrantChange
    if_absent: bool
    if_present: bool
    name: str
    operate: bool
    root_added: bool
    def __init__(self, name: _Optional[str] = ..., if_absent: _Optional[bool] = ..., if_present: _Optional[bool] = ..., grants: _Optional[_Union[GrantChange, _Mapping]] = ..., operate: _Optional[bool] = ..., audit: _Optional[bool] = ..., root_added: _Optional[bool] = ...) -> None: ...

class ScoreBound(_message.Message):
    __slots__ = ["exclusive", "score"]
    EXCLUSIVE_FIELD_NUMBER: _ClassVar[int]
    SCORE_FIELD_NUMBER: _ClassVar[int]
    exclusive: bool
    score: float
    def __init__(self, score: _Optional[float] = ..., exclusive: _Optional[bool] = ...) -> None: ...

class Script(_message.Message):
    __slots__ = ["arguments", "cursors", "database", "function", "keys", "read_only", "sha1", "text"]
    ARGUMENTS_FIELD_NUMBER: _ClassVar[int]
    CURSORS_FIELD_NUMBER: _ClassVar[int]
    DATABASE_FIELD_NUMBER: _ClassVar[int]
    FUNCTION_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    READ_ONLY_FIELD_NUMBER: _ClassVar[int]
    SHA1_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    arguments: _containers.RepeatedScalarFieldContainer[bytes]
    cursors: _containers.RepeatedScalarFieldContainer[bytes]
    database: int
    function: bytes
    keys: _containers.RepeatedScalarFieldContainer[bytes]
    read_only: bool
    sha1: bytes
    text: bytes
    def __init__(self, text: _Optional[bytes] = ..., sha1: _Optional[bytes] = ..., function: _Optional[bytes] = ..., keys: _Optional[_Iterable[bytes]] = ..., arguments: _Optional[_Iterable[bytes]] = ..., read_only: _Optional[bool] = ..., database: _Optional[int] = ..., cursors: _Optional[_Iterable[bytes]] = ...) -> None: ...

class ScriptExists(_message.Message):
    __slots__ = ["sha1s"]
    SHA1S_FIELD_NUMBER: _ClassVar[int]
    sha1s: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, sha1s: _Optional[_Iterable[bytes]] = ...) -> None: ...

class ScriptFlush(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class ScriptLoad(_message.Message):
    __slots__ = ["text"]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    text: bytes
    def __init__(self, text: _Optional[bytes] = ...) -> None: ...

class ScriptResult(_message.Message):
    __slots__ = ["raised", "values"]
    RAISED_FIELD_NUMBER: _ClassVar[int]
    VALUES_FIELD_NUMBER: _ClassVar[int]
    raised: bool
    values: _containers.RepeatedCompositeFieldContainer[ScriptValue]
    def __init__(self, values: _Optional[_Iterable[_Union[ScriptValue, _Mapping]]] = ..., raised: _Optional[bool] = ...) -> None: ...

class ScriptValue(_message.Message):
    __slots__ = ["integer", "kind", "number", "text"]
    INTEGER_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    integer: int
    kind: ScriptKind
    number: float
    text: bytes
    def __init__(self, kind: _Optional[_Union[ScriptKind, str]] = ..., integer: _Optional[int] = ..., text: _Optional[bytes] = ..., number: _Optional[float] = ...) -> None: ...

class SessionCancel(_message.Message):
    __slots__ = ["sequence", "session_id"]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    sequence: int
    session_id: int
    def __init__(self, session_id: _Optional[int] = ..., sequence: _Optional[int] = ...) -> None: ...

class SessionClose(_message.Message):
    __slots__ = ["session_id"]
    SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    session_id: int
    def __init__(self, session_id: _Optional[int] = ...) -> None: ...

class SessionOpen(_message.Message):
    __slots__ = ["ordered", "ttl_ms"]
    ORDERED_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    ordered: bool
    ttl_ms: int
    def __init__(self, ttl_ms: _Optional[int] = ..., ordered: _Optional[bool] = ...) -> None: ...

class SessionOpenResult(_message.Message):
    __slots__ = ["session_id", "ttl_ms"]
    SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    session_id: int
    ttl_ms: int
    def __init__(self, session_id: _Optional[int] = ..., ttl_ms: _Optional[int] = ...) -> None: ...

class SessionPark(_message.Message):
    __slots__ = ["all", "waits"]
    class Wait(_message.Message):
        __slots__ = ["sequence", "session_id", "tries"]
        SEQUENCE_FIELD_NUMBER: _ClassVar[int]
        SESSION_ID_FIELD_NUMBER: _ClassVar[int]
        TRIES_FIELD_NUMBER: _ClassVar[int]
        sequence: int
        session_id: int
        tries: int
        def __init__(self, session_id: _Optional[int] = ..., sequence: _Optional[int] = ..., tries: _Optional[int] = ...) -> None: ...
    ALL_FIELD_NUMBER: _ClassVar[int]
    WAITS_FIELD_NUMBER: _ClassVar[int]
    all: bool
    waits: _containers.RepeatedCompositeFieldContainer[SessionPark.Wait]
    def __init__(self, waits: _Optional[_Iterable[_Union[SessionPark.Wait, _Mapping]]] = ..., all: _Optional[bool] = ...) -> None: ...

class SessionRenew(_message.Message):
    __slots__ = ["session_id"]
    SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    session_id: int
    def __init__(self, session_id: _Optional[int] = ...) -> None: ...

class SessionStamp(_message.Message):
    __slots__ = ["acknowledged_through", "sequence", "session_id"]
    ACKNOWLEDGED_THROUGH_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    acknowledged_through: int
    sequence: int
    session_id: int
    def __init__(self, session_id: _Optional[int] = ..., sequence: _Optional[int] = ..., acknowledged_through: _Optional[int] = ...) -> None: ...

class SetAdd(_message.Message):
    __slots__ = ["key", "members"]
    KEY_FIELD_NUMBER: _ClassVar[int]
    MEMBERS_FIELD_NUMBER: _ClassVar[int]
    key: bytes
    members: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, key: _Optional[bytes] = ..., members: _Optional[_Iterable[bytes]] = ...) -> None: ...

class SetCombine(_message.Message):
    __slots__ = ["at_revision", "combination", "keys", "store"]
    AT_REVISION_FIELD_NUMBER: _ClassVar[int]
    COMBINATION_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    STORE_FIELD_NUMBER: _ClassVar[int]
    at_revision: int
    combination: Combination
    keys: _containers.RepeatedScalarFieldContainer[bytes]
    store: bytes
    def __init__(self, combination: _Optional[_Union[Combination, str]] = ..., keys: _Optional[_Iterable[bytes]] = ..., store: _Optional[bytes] = ..., at_revision: _Optional[int] = ...) -> None: ...

class SetHas(_message.Message):
    __slots__ = ["at_revision", "key", "members"]
    AT_REVISION_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    MEMBERS_FIELD_NUMBER: _ClassVar[int]
    at_revision: int
    key: bytes
    members: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, key: _Optional[bytes] = ..., members: _Optional[_Iterable[bytes]] = ..., at_revision: _Optional[int] = ...) -> None: ...

class SetLen(_message.Message):
    __slots__ = ["at_revision", "key"]
    AT_REVISION_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    at_revision: int
    key: bytes
    def __init__(self, key: _Optional[bytes] = ..., at_revision: _Optional[int] = ...) -> None: ...

class SetMembers(_message.Message):
    __slots__ = ["at_revision", "cursor", "key", "limit", "with_rest"]
    AT_REVISION_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    WITH_REST_FIELD_NUMBER: _ClassVar[int]
    at_revision: int
    cursor: bytes
    key: bytes
    limit: int
    with_rest: bool
    def __init__(self, key: _Optional[bytes] = ..., cursor: _Optional[bytes] = ..., limit: _Optional[int] = ..., at_revision: _Optional[int] = ..., with_rest: _Optional[bool] = ...) -> None: ...

class SetPop(_message.Message):
    __slots__ = ["count", "key"]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    count: int
    key: bytes
    def __init__(self, key: _Optional[bytes] = ..., count: _Optional[int] = ...) -> None: ...

class SetRandom(_message.Message):
    __slots__ = ["count", "key", "repeats"]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    REPEATS_FIELD_NUMBER: _ClassVar[int]
    count: int
    key: bytes
    repeats: bool
    def __init__(self, key: _Optional[bytes] = ..., count: _Optional[int] = ..., repeats: _Optional[bool] = ...) -> None: ...

class SetRange(_message.Message):
    __slots__ = ["key", "offset", "value"]
    KEY_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    key: bytes
    offset: int
    value: bytes
    def __init__(self, key: _Optional[bytes] = ..., offset: _Optional[int] = ..., value: _Optional[bytes] = ...) -> None: ...

class SetRemove(_message.Message):
    __slots__ = ["key", "members"]
    KEY_FIELD_NUMBER: _ClassVar[int]
    MEMBERS_FIELD_NUMBER: _ClassVar[int]
    key: bytes
    members: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, key: _Optional[bytes] = ..., members: _Optional[_Iterable[bytes]] = ...) -> None: ...

class Shard(_message.Message):
    __slots__ = ["bytes", "cluster_id", "keys", "leader_id", "members", "move_keys", "move_slots", "move_source", "move_target", "number"]
    BYTES_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    LEADER_ID_FIELD_NUMBER: _ClassVar[int]
    MEMBERS_FIELD_NUMBER: _ClassVar[int]
    MOVE_KEYS_FIELD_NUMBER: _ClassVar[int]
    MOVE_SLOTS_FIELD_NUMBER: _ClassVar[int]
    MOVE_SOURCE_FIELD_NUMBER: _ClassVar[int]
    MOVE_TARGET_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    bytes: int
    cluster_id: int
    keys: int
    leader_id: int
    members: _containers.RepeatedCompositeFieldContainer[ShardMember]
    move_keys: int
    move_slots: int
    move_source: int
    move_target: int
    number: int
    def __init__(self, number: _Optional[int] = ..., cluster_id: _Optional[int] = ..., leader_id: _Optional[int] = ..., members: _Optional[_Iterable[_Union[ShardMember, _Mapping]]] = ..., keys: _Optional[int] = ..., bytes: _Optional[int] = ..., move_source: _Optional[int] = ..., move_target: _Optional[int] = ..., move_slots: _Optional[int] = ..., move_keys: _Optional[int] = ...) -> None: ...

class ShardGet(_message.Message):
    __slots__ = ["with_counts"]
    WITH_COUNTS_FIELD_NUMBER: _ClassVar[int]
    with_counts: bool
    def __init__(self, with_counts: _Optional[bool] = ...) -> None: ...

class ShardMap(_message.Message):
    __slots__ = ["owners", "shards"]
    OWNERS_FIELD_NUMBER: _ClassVar[int]
    SHARDS_FIELD_NUMBER: _ClassVar[int]
    owners: bytes
    shards: _containers.RepeatedCompositeFieldContainer[Shard]
    def __init__(self, owners: _Optional[bytes] = ..., shards: _Optional[_Iterable[_Union[Shard, _Mapping]]] = ...) -> None: ...

class ShardMember(_message.Message):
    __slots__ = ["client_address", "node_id", "reachable", "redis_address"]
    CLIENT_ADDRESS_FIELD_NUMBER: _ClassVar[int]
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    REACHABLE_FIELD_NUMBER: _ClassVar[int]
    REDIS_ADDRESS_FIELD_NUMBER: _ClassVar[int]
    client_address: str
    node_id: int
    reachable: bool
    redis_address: str
    def __init__(self, node_id: _Optional[int] = ..., client_address: _Optional[str] = ..., redis_address: _Optional[str] = ..., reachable: _Optional[bool] = ...) -> None: ...

class ShardRefusal(_message.Message):
    __slots__ = ["ago_ms", "command", "count", "example", "other", "reason", "user"]
    AGO_MS_FIELD_NUMBER: _ClassVar[int]
    COMMAND_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    EXAMPLE_FIELD_NUMBER: _ClassVar[int]
    OTHER_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    ago_ms: int
    command: str
    count: int
    example: bytes
    other: bytes
    reason: str
    user: str
    def __init__(self, reason: _Optional[str] = ..., user: _Optional[str] = ..., command: _Optional[str] = ..., example: _Optional[bytes] = ..., other: _Optional[bytes] = ..., count: _Optional[int] = ..., ago_ms: _Optional[int] = ...) -> None: ...

class ShardReport(_message.Message):
    __slots__ = ["reset"]
    RESET_FIELD_NUMBER: _ClassVar[int]
    reset: bool
    def __init__(self, reset: _Optional[bool] = ...) -> None: ...

class ShardReportResult(_message.Message):
    __slots__ = ["others", "refusals"]
    OTHERS_FIELD_NUMBER: _ClassVar[int]
    REFUSALS_FIELD_NUMBER: _ClassVar[int]
    others: int
    refusals: _containers.RepeatedCompositeFieldContainer[ShardRefusal]
    def __init__(self, refusals: _Optional[_Iterable[_Union[ShardRefusal, _Mapping]]] = ..., others: _Optional[int] = ...) -> None: ...

class ShardSet(_message.Message):
    __slots__ = ["add", "at_bootstrap", "by_controller", "handovers_below", "hints", "homes", "init", "join", "leave", "link_fence", "link_keep", "link_offer", "link_on", "link_replaced", "mode", "remove", "repair", "replace", "shard", "sharded_id"]
    ADD_FIELD_NUMBER: _ClassVar[int]
    AT_BOOTSTRAP_FIELD_NUMBER: _ClassVar[int]
    BY_CONTROLLER_FIELD_NUMBER: _ClassVar[int]
    HANDOVERS_BELOW_FIELD_NUMBER: _ClassVar[int]
    HINTS_FIELD_NUMBER: _ClassVar[int]
    HOMES_FIELD_NUMBER: _ClassVar[int]
    INIT_FIELD_NUMBER: _ClassVar[int]
    JOIN_FIELD_NUMBER: _ClassVar[int]
    LEAVE_FIELD_NUMBER: _ClassVar[int]
    LINK_FENCE_FIELD_NUMBER: _ClassVar[int]
    LINK_KEEP_FIELD_NUMBER: _ClassVar[int]
    LINK_OFFER_FIELD_NUMBER: _ClassVar[int]
    LINK_ON_FIELD_NUMBER: _ClassVar[int]
    LINK_REPLACED_FIELD_NUMBER: _ClassVar[int]
    MODE_FIELD_NUMBER: _ClassVar[int]
    REMOVE_FIELD_NUMBER: _ClassVar[int]
    REPAIR_FIELD_NUMBER: _ClassVar[int]
    REPLACE_FIELD_NUMBER: _ClassVar[int]
    SHARDED_ID_FIELD_NUMBER: _ClassVar[int]
    SHARD_FIELD_NUMBER: _ClassVar[int]
    add: Shard
    at_bootstrap: bool
    by_controller: bool
    handovers_below: int
    hints: ShardMap
    homes: HomePrefixes
    init: HomePrefixes
    join: HomePrefixes
    leave: bool
    link_fence: bytes
    link_keep: bytes
    link_offer: bytes
    link_on: bool
    link_replaced: int
    mode: ShardMode
    remove: int
    repair: bytes
    replace: Shard
    shard: int
    sharded_id: int
    def __init__(self, sharded_id: _Optional[int] = ..., shard: _Optional[int] = ..., init: _Optional[_Union[HomePrefixes, _Mapping]] = ..., join: _Optional[_Union[HomePrefixes, _Mapping]] = ..., mode: _Optional[_Union[ShardMode, str]] = ..., homes: _Optional[_Union[HomePrefixes, _Mapping]] = ..., hints: _Optional[_Union[ShardMap, _Mapping]] = ..., add: _Optional[_Union[Shard, _Mapping]] = ..., replace: _Optional[_Union[Shard, _Mapping]] = ..., remove: _Optional[int] = ..., leave: _Optional[bool] = ..., repair: _Optional[bytes] = ..., at_bootstrap: _Optional[bool] = ..., link_offer: _Optional[bytes] = ..., link_keep: _Optional[bytes] = ..., link_on: _Optional[bool] = ..., link_replaced: _Optional[int] = ..., link_fence: _Optional[bytes] = ..., by_controller: _Optional[bool] = ..., handovers_below: _Optional[int] = ...) -> None: ...

class ShardSpace(_message.Message):
    __slots__ = ["evictable", "held", "keys", "limit"]
    EVICTABLE_FIELD_NUMBER: _ClassVar[int]
    HELD_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    evictable: int
    held: int
    keys: int
    limit: int
    def __init__(self, limit: _Optional[int] = ..., held: _Optional[int] = ..., keys: _Optional[int] = ..., evictable: _Optional[int] = ...) -> None: ...

class ShardState(_message.Message):
    __slots__ = ["controller_ago_ms", "counting", "handovers", "hidden_keys", "home_prefixes", "is_linked", "is_replaced", "link_secrets", "machine_version", "map", "mode", "move", "needs_repair", "records", "self", "sharded_id", "slot_bytes", "slot_keys", "slot_leased_keys", "space", "states"]
    CONTROLLER_AGO_MS_FIELD_NUMBER: _ClassVar[int]
    COUNTING_FIELD_NUMBER: _ClassVar[int]
    HANDOVERS_FIELD_NUMBER: _ClassVar[int]
    HIDDEN_KEYS_FIELD_NUMBER: _ClassVar[int]
    HOME_PREFIXES_FIELD_NUMBER: _ClassVar[int]
    IS_LINKED_FIELD_NUMBER: _ClassVar[int]
    IS_REPLACED_FIELD_NUMBER: _ClassVar[int]
    LINK_SECRETS_FIELD_NUMBER: _ClassVar[int]
    MACHINE_VERSION_FIELD_NUMBER: _ClassVar[int]
    MAP_FIELD_NUMBER: _ClassVar[int]
    MODE_FIELD_NUMBER: _ClassVar[int]
    MOVE_FIELD_NUMBER: _ClassVar[int]
    NEEDS_REPAIR_FIELD_NUMBER: _ClassVar[int]
    RECORDS_FIELD_NUMBER: _ClassVar[int]
    SELF_FIELD_NUMBER: _ClassVar[int]
    SHARDED_ID_FIELD_NUMBER: _ClassVar[int]
    SLOT_BYTES_FIELD_NUMBER: _ClassVar[int]
    SLOT_KEYS_FIELD_NUMBER: _ClassVar[int]
    SLOT_LEASED_KEYS_FIELD_NUMBER: _ClassVar[int]
    SPACE_FIELD_NUMBER: _ClassVar[int]
    STATES_FIELD_NUMBER: _ClassVar[int]
    controller_ago_ms: int
    counting: bool
    handovers: int
    hidden_keys: int
    home_prefixes: _containers.RepeatedScalarFieldContainer[bytes]
    is_linked: bool
    is_replaced: bool
    link_secrets: bytes
    machine_version: int
    map: ShardMap
    mode: ShardMode
    move: Move
    needs_repair: bool
    records: _containers.RepeatedCompositeFieldContainer[MoveRecord]
    self: Shard
    sharded_id: int
    slot_bytes: _containers.RepeatedScalarFieldContainer[int]
    slot_keys: _containers.RepeatedScalarFieldContainer[int]
    slot_leased_keys: _containers.RepeatedScalarFieldContainer[int]
    space: ShardSpace
    states: bytes
    def __init__(_self, mode: _Optional[_Union[ShardMode, str]] = ..., sharded_id: _Optional[int] = ..., self: _Optional[_Union[Shard, _Mapping]] = ..., home_prefixes: _Optional[_Iterable[bytes]] = ..., states: _Optional[bytes] = ..., map: _Optional[_Union[ShardMap, _Mapping]] = ..., move: _Optional[_Union[Move, _Mapping]] = ..., records: _Optional[_Iterable[_Union[MoveRecord, _Mapping]]] = ..., handovers: _Optional[int] = ..., needs_repair: _Optional[bool] = ..., counting: _Optional[bool] = ..., hidden_keys: _Optional[int] = ..., controller_ago_ms: _Optional[int] = ..., machine_version: _Optional[int] = ..., slot_keys: _Optional[_Iterable[int]] = ..., slot_bytes: _Optional[_Iterable[int]] = ..., slot_leased_keys: _Optional[_Iterable[int]] = ..., is_linked: _Optional[bool] = ..., link_secrets: _Optional[bytes] = ..., space: _Optional[_Union[ShardSpace, _Mapping]] = ..., is_replaced: _Optional[bool] = ...) -> None: ...

class SlowRequest(_message.Message):
    __slots__ = ["address", "age_ms", "apply_us", "client_id", "command", "disk_us", "error", "is_cause", "key", "keys", "name", "node_id", "protocol", "queue_reason", "queue_us", "quorum_us", "rate_limit_us", "reply_bytes", "reply_us", "request_bytes", "total_us", "unix_ms", "user"]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    AGE_MS_FIELD_NUMBER: _ClassVar[int]
    APPLY_US_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    COMMAND_FIELD_NUMBER: _ClassVar[int]
    DISK_US_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    IS_CAUSE_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    PROTOCOL_FIELD_NUMBER: _ClassVar[int]
    QUEUE_REASON_FIELD_NUMBER: _ClassVar[int]
    QUEUE_US_FIELD_NUMBER: _ClassVar[int]
    QUORUM_US_FIELD_NUMBER: _ClassVar[int]
    RATE_LIMIT_US_FIELD_NUMBER: _ClassVar[int]
    REPLY_BYTES_FIELD_NUMBER: _ClassVar[int]
    REPLY_US_FIELD_NUMBER: _ClassVar[int]
    REQUEST_BYTES_FIELD_NUMBER: _ClassVar[int]
    TOTAL_US_FIELD_NUMBER: _ClassVar[int]
    UNIX_MS_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    address: str
    age_ms: int
    apply_us: int
    client_id: int
    command: str
    disk_us: int
    error: str
    is_cause: bool
    key: KeyShown
    keys: int
    name: bytes
    node_id: int
    protocol: str
    queue_reason: str
    queue_us: int
    quorum_us: int
    rate_limit_us: int
    reply_bytes: int
    reply_us: int
    request_bytes: int
    total_us: int
    unix_ms: int
    user: bytes
    def __init__(self, node_id: _Optional[int] = ..., unix_ms: _Optional[int] = ..., age_ms: _Optional[int] = ..., protocol: _Optional[str] = ..., command: _Optional[str] = ..., key: _Optional[_Union[KeyShown, _Mapping]] = ..., keys: _Optional[int] = ..., client_id: _Optional[int] = ..., address: _Optional[str] = ..., name: _Optional[bytes] = ..., user: _Optional[bytes] = ..., request_bytes: _Optional[int] = ..., reply_bytes: _Optional[int] = ..., error: _Optional[str] = ..., is_cause: _Optional[bool] = ..., total_us: _Optional[int] = ..., rate_limit_us: _Optional[int] = ..., queue_us: _Optional[int] = ..., disk_us: _Optional[int] = ..., quorum_us: _Optional[int] = ..., apply_us: _Optional[int] = ..., reply_us: _Optional[int] = ..., queue_reason: _Optional[str] = ...) -> None: ...

class SnapshotNow(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class SnapshotNowResult(_message.Message):
    __slots__ = ["bytes", "index"]
    BYTES_FIELD_NUMBER: _ClassVar[int]
    INDEX_FIELD_NUMBER: _ClassVar[int]
    bytes: int
    index: int
    def __init__(self, index: _Optional[int] = ..., bytes: _Optional[int] = ...) -> None: ...

class SnapshotProgress(_message.Message):
    __slots__ = ["done_bytes", "phase", "total_bytes"]
    DONE_BYTES_FIELD_NUMBER: _ClassVar[int]
    PHASE_FIELD_NUMBER: _ClassVar[int]
    TOTAL_BYTES_FIELD_NUMBER: _ClassVar[int]
    done_bytes: int
    phase: str
    total_bytes: int
    def __init__(self, phase: _Optional[str] = ..., done_bytes: _Optional[int] = ..., total_bytes: _Optional[int] = ...) -> None: ...

class Sort(_message.Message):
    __slots__ = ["alpha", "at_revision", "by", "descending", "get", "key", "limit", "offset", "store", "unsorted"]
    ALPHA_FIELD_NUMBER: _ClassVar[int]
    AT_REVISION_FIELD_NUMBER: _ClassVar[int]
    BY_FIELD_NUMBER: _ClassVar[int]
    DESCENDING_FIELD_NUMBER: _ClassVar[int]
    GET_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    STORE_FIELD_NUMBER: _ClassVar[int]
    UNSORTED_FIELD_NUMBER: _ClassVar[int]
    alpha: bool
    at_revision: int
    by: bytes
    descending: bool
    get: _containers.RepeatedScalarFieldContainer[bytes]
    key: bytes
    limit: int
    offset: int
    store: bytes
    unsorted: bool
    def __init__(self, key: _Optional[bytes] = ..., by: _Optional[bytes] = ..., get: _Optional[_Iterable[bytes]] = ..., alpha: _Optional[bool] = ..., descending: _Optional[bool] = ..., unsorted: _Optional[bool] = ..., offset: _Optional[int] = ..., limit: _Optional[int] = ..., store: _Optional[bytes] = ..., at_revision: _Optional[int] = ...) -> None: ...

class SortResult(_message.Message):
    __slots__ = ["present", "stored", "values"]
    PRESENT_FIELD_NUMBER: _ClassVar[int]
    STORED_FIELD_NUMBER: _ClassVar[int]
    VALUES_FIELD_NUMBER: _ClassVar[int]
    present: _containers.RepeatedScalarFieldContainer[bool]
    stored: int
    values: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, present: _Optional[_Iterable[bool]] = ..., values: _Optional[_Iterable[bytes]] = ..., stored: _Optional[int] = ...) -> None: ...

class Stage(_message.Message):
    __slots__ = ["id", "key", "offset", "piece", "prefix_size", "session_id", "size", "step"]
    class Step(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = []
    APPEND: Stage.Step
    DISCARD: Stage.Step
    ID_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    OPEN: Stage.Step
    PIECE_FIELD_NUMBER: _ClassVar[int]
    PREFIX_SIZE_FIELD_NUMBER: _ClassVar[int]
    RUN: Stage.Step
    SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    SIZE_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    id: int
    key: bytes
    offset: int
    piece: bytes
    prefix_size: int
    session_id: int
    size: int
    step: Stage.Step
    def __init__(self, step: _Optional[_Union[Stage.Step, str]] = ..., id: _Optional[int] = ..., size: _Optional[int] = ..., key: _Optional[bytes] = ..., prefix_size: _Optional[int] = ..., offset: _Optional[int] = ..., piece: _Optional[bytes] = ..., session_id: _Optional[int] = ...) -> None: ...

class Status(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class StatusResult(_message.Message):
    __slots__ = ["active_machine_version", "applied_index", "auth_mode", "cache_keys", "cluster_id", "cluster_time_ms", "commit_index", "connections", "data_bytes", "data_limit_bytes", "data_room_bytes", "evictions", "expiring_keys", "history_bytes", "keys", "last_index", "latency_bounds_us", "latency_counts", "leader_address", "leader_id", "leased_keys", "leases", "machine_version", "memory", "memory_limit_bytes", "node_id", "oldest_revision", "requests", "resident_bytes", "revision", "role", "session_bytes", "sessions", "shard", "shard_mode", "slow_turns", "slowest_turn_cause", "slowest_turn_us", "snapshot_bytes", "snapshot_fetch_bytes", "snapshot_fetch_index", "snapshot_index", "snapshot_progress", "state", "subscription_bytes", "term", "tls_expires_at_ms", "tls_lifetime_ms", "topic_bytes", "topic_messages", "topic_subscriptions", "topics", "upgrade_waits", "uptime_ms", "used_bytes", "version", "wal_bytes", "warnings", "watches", "watches_behind"]
    ACTIVE_MACHINE_VERSION_FIELD_NUMBER: _ClassVar[int]
    APPLIED_INDEX_FIELD_NUMBER: _ClassVar[int]
    AUTH_MODE_FIELD_NUMBER: _ClassVar[int]
    CACHE_KEYS_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_TIME_MS_FIELD_NUMBER: _ClassVar[int]
    COMMIT_INDEX_FIELD_NUMBER: _ClassVar[int]
    CONNECTIONS_FIELD_NUMBER: _ClassVar[int]
    DATA_BYTES_FIELD_NUMBER: _ClassVar[int]
    DATA_LIMIT_BYTES_FIELD_NUMBER: _ClassVar[int]
    DATA_ROOM_BYTES_FIELD_NUMBER: _ClassVar[int]
    EVICTIONS_FIELD_NUMBER: _ClassVar[int]
    EXPIRING_KEYS_FIELD_NUMBER: _ClassVar[int]
    HISTORY_BYTES_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    LAST_INDEX_FIELD_NUMBER: _ClassVar[int]
    LATENCY_BOUNDS_US_FIELD_NUMBER: _ClassVar[int]
    LATENCY_COUNTS_FIELD_NUMBER: _ClassVar[int]
    LEADER_ADDRESS_FIELD_NUMBER: _ClassVar[int]
    LEADER_ID_FIELD_NUMBER: _ClassVar[int]
    LEASED_KEYS_FIELD_NUMBER: _ClassVar[int]
    LEASES_FIELD_NUMBER: _ClassVar[int]
    MACHINE_VERSION_FIELD_NUMBER: _ClassVar[int]
    MEMORY_FIELD_NUMBER: _ClassVar[int]
    MEMORY_LIMIT_BYTES_FIELD_NUMBER: _ClassVar[int]
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    OLDEST_REVISION_FIELD_NUMBER: _ClassVar[int]
    REQUESTS_FIELD_NUMBER: _ClassVar[int]
    RESIDENT_BYTES_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    SESSIONS_FIELD_NUMBER: _ClassVar[int]
    SESSION_BYTES_FIELD_NUMBER: _ClassVar[int]
    SHARD_FIELD_NUMBER: _ClassVar[int]
    SHARD_MODE_FIELD_NUMBER: _ClassVar[int]
    SLOWEST_TURN_CAUSE_FIELD_NUMBER: _ClassVar[int]
    SLOWEST_TURN_US_FIELD_NUMBER: _ClassVar[int]
    SLOW_TURNS_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_BYTES_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_FETCH_BYTES_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_FETCH_INDEX_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_INDEX_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_PROGRESS_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    SUBSCRIPTION_BYTES_FIELD_NUMBER: _ClassVar[int]
    TERM_FIELD_NUMBER: _ClassVar[int]
    TLS_EXPIRES_AT_MS_FIELD_NUMBER: _ClassVar[int]
    TLS_LIFETIME_MS_FIELD_NUMBER: _ClassVar[int]
    TOPICS_FIELD_NUMBER: _ClassVar[int]
    TOPIC_BYTES_FIELD_NUMBER: _ClassVar[int]
    TOPIC_MESSAGES_FIELD_NUMBER: _ClassVar[int]
    TOPIC_SUBSCRIPTIONS_FIELD_NUMBER: _ClassVar[int]
    UPGRADE_WAITS_FIELD_NUMBER: _ClassVar[int]
    UPTIME_MS_FIELD_NUMBER: _ClassVar[int]
    USED_BYTES_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    WAL_BYTES_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    WATCHES_BEHIND_FIELD_NUMBER: _ClassVar[int]
    WATCHES_FIELD_NUMBER: _ClassVar[int]
    active_machine_version: int
    applied_index: int
    auth_mode: AuthMode
    cache_keys: int
    cluster_id: int
    cluster_time_ms: int
    commit_index: int
    connections: int
    data_bytes: int
    data_limit_bytes: int
    data_room_bytes: int
    evictions: int
    expiring_keys: int
    history_bytes: int
    keys: int
    last_index: int
    latency_bounds_us: _containers.RepeatedScalarFieldContainer[int]
    latency_counts: _containers.RepeatedScalarFieldContainer[int]
    leader_address: str
    leader_id: int
    leased_keys: int
    leases: int
    machine_version: int
    memory: _containers.RepeatedCompositeFieldContainer[MemoryPart]
    memory_limit_bytes: int
    node_id: int
    oldest_revision: int
    requests: int
    resident_bytes: int
    revision: int
    role: str
    session_bytes: int
    sessions: int
    shard: int
    shard_mode: ShardMode
    slow_turns: int
    slowest_turn_cause: str
    slowest_turn_us: int
    snapshot_bytes: int
    snapshot_fetch_bytes: int
    snapshot_fetch_index: int
    snapshot_index: int
    snapshot_progress: SnapshotProgress
    state: str
    subscription_bytes: int
    term: int
    tls_expires_at_ms: int
    tls_lifetime_ms: int
    topic_bytes: int
    topic_messages: int
    topic_subscriptions: int
    topics: int
    upgrade_waits: str
    uptime_ms: int
    used_bytes: int
    version: str
    wal_bytes: int
    warnings: _containers.RepeatedScalarFieldContainer[str]
    watches: int
    watches_behind: int
    def __init__(self, cluster_id: _Optional[int] = ..., node_id: _Optional[int] = ..., version: _Optional[str] = ..., role: _Optional[str] = ..., leader_id: _Optional[int] = ..., leader_address: _Optional[str] = ..., term: _Optional[int] = ..., commit_index: _Optional[int] = ..., applied_index: _Optional[int] = ..., last_index: _Optional[int] = ..., revision: _Optional[int] = ..., keys: _Optional[int] = ..., data_bytes: _Optional[int] = ..., cluster_time_ms: _Optional[int] = ..., machine_version: _Optional[int] = ..., uptime_ms: _Optional[int] = ..., oldest_revision: _Optional[int] = ..., connections: _Optional[int] = ..., wal_bytes: _Optional[int] = ..., state: _Optional[str] = ..., snapshot_index: _Optional[int] = ..., snapshot_bytes: _Optional[int] = ..., snapshot_fetch_index: _Optional[int] = ..., snapshot_fetch_bytes: _Optional[int] = ..., history_bytes: _Optional[int] = ..., data_limit_bytes: _Optional[int] = ..., used_bytes: _Optional[int] = ..., sessions: _Optional[int] = ..., session_bytes: _Optional[int] = ..., leases: _Optional[int] = ..., leased_keys: _Optional[int] = ..., expiring_keys: _Optional[int] = ..., topics: _Optional[int] = ..., topic_messages: _Optional[int] = ..., topic_bytes: _Optional[int] = ..., topic_subscriptions: _Optional[int] = ..., watches: _Optional[int] = ..., watches_behind: _Optional[int] = ..., subscription_bytes: _Optional[int] = ..., requests: _Optional[int] = ..., latency_counts: _Optional[_Iterable[int]] = ..., latency_bounds_us: _Optional[_Iterable[int]] = ..., active_machine_version: _Optional[int] = ..., upgrade_waits: _Optional[str] = ..., slow_turns: _Optional[int] = ..., slowest_turn_us: _Optional[int] = ..., slowest_turn_cause: _Optional[str] = ..., auth_mode: _Optional[_Union[AuthMode, str]] = ..., tls_expires_at_ms: _Optional[int] = ..., tls_lifetime_ms: _Optional[int] = ..., warnings: _Optional[_Iterable[str]] = ..., cache_keys: _Optional[int] = ..., evictions: _Optional[int] = ..., memory_limit_bytes: _Optional[int] = ..., resident_bytes: _Optional[int] = ..., memory: _Optional[_Iterable[_Union[MemoryPart, _Mapping]]] = ..., data_room_bytes: _Optional[int] = ..., shard_mode: _Optional[_Union[ShardMode, str]] = ..., shard: _Optional[int] = ..., snapshot_progress: _Optional[_Union[SnapshotProgress, _Mapping]] = ...) -> None: ...

class StrLen(_message.Message):
    __slots__ = ["at_revision", "digest", "key"]
    AT_REVISION_FIELD_NUMBER: _ClassVar[int]
    DIGEST_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    at_revision: int
    digest: bool
    key: bytes
    def __init__(self, key: _Optional[bytes] = ..., at_revision: _Optional[int] = ..., digest: _Optional[bool] = ...) -> None: ...

class StrLenResult(_message.Message):
    __slots__ = ["digest", "length"]
    DIGEST_FIELD_NUMBER: _ClassVar[int]
    LENGTH_FIELD_NUMBER: _ClassVar[int]
    digest: int
    length: int
    def __init__(self, length: _Optional[int] = ..., digest: _Optional[int] = ...) -> None: ...

class StreamAdd(_message.Message):
    __slots__ = ["id", "if_present", "key", "next_sequence", "pairs", "trim"]
    ID_FIELD_NUMBER: _ClassVar[int]
    IF_PRESENT_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    NEXT_SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    PAIRS_FIELD_NUMBER: _ClassVar[int]
    TRIM_FIELD_NUMBER: _ClassVar[int]
    id: StreamId
    if_present: bool
    key: bytes
    next_sequence: bool
    pairs: _containers.RepeatedScalarFieldContainer[bytes]
    trim: StreamRetention
    def __init__(self, key: _Optional[bytes] = ..., pairs: _Optional[_Iterable[bytes]] = ..., id: _Optional[_Union[StreamId, _Mapping]] = ..., next_sequence: _Optional[bool] = ..., if_present: _Optional[bool] = ..., trim: _Optional[_Union[StreamRetention, _Mapping]] = ...) -> None: ...

class StreamAddResult(_message.Message):
    __slots__ = ["id", "length", "trimmed"]
    ID_FIELD_NUMBER: _ClassVar[int]
    LENGTH_FIELD_NUMBER: _ClassVar[int]
    TRIMMED_FIELD_NUMBER: _ClassVar[int]
    id: StreamId
    length: int
    trimmed: int
    def __init__(self, id: _Optional[_Union[StreamId, _Mapping]] = ..., length: _Optional[int] = ..., trimmed: _Optional[int] = ...) -> None: ...

class StreamConsumer(_message.Message):
    __slots__ = ["active_ms", "name", "pending", "pending_count", "seen_ms"]
    ACTIVE_MS_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    PENDING_COUNT_FIELD_NUMBER: _ClassVar[int]
    PENDING_FIELD_NUMBER: _ClassVar[int]
    SEEN_MS_FIELD_NUMBER: _ClassVar[int]
    active_ms: int
    name: bytes
    pending: _containers.RepeatedCompositeFieldContainer[StreamPending]
    pending_count: int
    seen_ms: int
    def __init__(self, name: _Optional[bytes] = ..., seen_ms: _Optional[int] = ..., active_ms: _Optional[int] = ..., pending_count: _Optional[int] = ..., pending: _Optional[_Iterable[_Union[StreamPending, _Mapping]]] = ...) -> None: ...

class StreamContent(_message.Message):
    __slots__ = ["entries", "entries_added", "groups", "last_id", "max_deleted_id"]
    ENTRIES_ADDED_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    GROUPS_FIELD_NUMBER: _ClassVar[int]
    LAST_ID_FIELD_NUMBER: _ClassVar[int]
    MAX_DELETED_ID_FIELD_NUMBER: _ClassVar[int]
    entries: _containers.RepeatedCompositeFieldContainer[StreamEntry]
    entries_added: int
    groups: _containers.RepeatedCompositeFieldContainer[StreamGroup]
    last_id: StreamId
    max_deleted_id: StreamId
    def __init__(self, last_id: _Optional[_Union[StreamId, _Mapping]] = ..., max_deleted_id: _Optional[_Union[StreamId, _Mapping]] = ..., entries_added: _Optional[int] = ..., entries: _Optional[_Iterable[_Union[StreamEntry, _Mapping]]] = ..., groups: _Optional[_Iterable[_Union[StreamGroup, _Mapping]]] = ...) -> None: ...

class StreamDelete(_message.Message):
    __slots__ = ["ack", "each", "group", "ids", "key", "references"]
    ACK_FIELD_NUMBER: _ClassVar[int]
    EACH_FIELD_NUMBER: _ClassVar[int]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    IDS_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    REFERENCES_FIELD_NUMBER: _ClassVar[int]
    ack: bool
    each: bool
    group: bytes
    ids: _containers.RepeatedCompositeFieldContainer[StreamId]
    key: bytes
    references: StreamReferences
    def __init__(self, key: _Optional[bytes] = ..., ids: _Optional[_Iterable[_Union[StreamId, _Mapping]]] = ..., references: _Optional[_Union[StreamReferences, str]] = ..., each: _Optional[bool] = ..., ack: _Optional[bool] = ..., group: _Optional[bytes] = ...) -> None: ...

class StreamDump(_message.Message):
    __slots__ = ["at_revision", "cursor", "key", "limit"]
    AT_REVISION_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    at_revision: int
    cursor: bytes
    key: bytes
    limit: int
    def __init__(self, key: _Optional[bytes] = ..., cursor: _Optional[bytes] = ..., limit: _Optional[int] = ..., at_revision: _Optional[int] = ...) -> None: ...

class StreamDumpResult(_message.Message):
    __slots__ = ["content", "cursor", "more"]
    CONTENT_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    MORE_FIELD_NUMBER: _ClassVar[int]
    content: StreamContent
    cursor: bytes
    more: bool
    def __init__(self, content: _Optional[_Union[StreamContent, _Mapping]] = ..., more: _Optional[bool] = ..., cursor: _Optional[bytes] = ...) -> None: ...

class StreamEntries(_message.Message):
    __slots__ = ["entries", "key", "more"]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    MORE_FIELD_NUMBER: _ClassVar[int]
    entries: _containers.RepeatedCompositeFieldContainer[StreamEntry]
    key: bytes
    more: bool
    def __init__(self, entries: _Optional[_Iterable[_Union[StreamEntry, _Mapping]]] = ..., more: _Optional[bool] = ..., key: _Optional[bytes] = ...) -> None: ...

class StreamEntry(_message.Message):
    __slots__ = ["deleted", "id", "pairs"]
    DELETED_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    PAIRS_FIELD_NUMBER: _ClassVar[int]
    deleted: bool
    id: StreamId
    pairs: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, id: _Optional[_Union[StreamId, _Mapping]] = ..., pairs: _Optional[_Iterable[bytes]] = ..., deleted: _Optional[bool] = ...) -> None: ...

class StreamGroup(_message.Message):
    __slots__ = ["consumer_count", "consumers", "entries_read", "lag", "last_id", "name", "pending", "pending_count"]
    CONSUMERS_FIELD_NUMBER: _ClassVar[int]
    CONSUMER_COUNT_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_READ_FIELD_NUMBER: _ClassVar[int]
    LAG_FIELD_NUMBER: _ClassVar[int]
    LAST_ID_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    PENDING_COUNT_FIELD_NUMBER: _ClassVar[int]
    PENDING_FIELD_NUMBER: _ClassVar[int]
    consumer_count: int
    consumers: _containers.RepeatedCompositeFieldContainer[StreamConsumer]
    entries_read: int
    lag: int
    last_id: StreamId
    name: bytes
    pending: _containers.RepeatedCompositeFieldContainer[StreamPending]
    pending_count: int
    def __init__(self, name: _Optional[bytes] = ..., last_id: _Optional[_Union[StreamId, _Mapping]] = ..., entries_read: _Optional[int] = ..., lag: _Optional[int] = ..., pending_count: _Optional[int] = ..., consumer_count: _Optional[int] = ..., consumers: _Optional[_Iterable[_Union[StreamConsumer, _Mapping]]] = ..., pending: _Optional[_Iterable[_Union[StreamPending, _Mapping]]] = ...) -> None: ...

class StreamId(_message.Message):
    __slots__ = ["ms", "sequence"]
    MS_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    ms: int
    sequence: int
    def __init__(self, ms: _Optional[int] = ..., sequence: _Optional[int] = ...) -> None: ...

class StreamInfo(_message.Message):
    __slots__ = ["detail", "group", "key", "limit"]
    DETAIL_FIELD_NUMBER: _ClassVar[int]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    detail: StreamDetail
    group: bytes
    key: bytes
    limit: int
    def __init__(self, key: _Optional[bytes] = ..., detail: _Optional[_Union[StreamDetail, str]] = ..., group: _Optional[bytes] = ..., limit: _Optional[int] = ...) -> None: ...

class StreamInfoResult(_message.Message):
    __slots__ = ["entries", "entries_added", "first_entry", "first_id", "group_count", "groups", "last_entry", "last_id", "length", "max_deleted_id", "now_ms"]
    ENTRIES_ADDED_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    FIRST_ENTRY_FIELD_NUMBER: _ClassVar[int]
    FIRST_ID_FIELD_NUMBER: _ClassVar[int]
    GROUPS_FIELD_NUMBER: _ClassVar[int]
    GROUP_COUNT_FIELD_NUMBER: _ClassVar[int]
    LAST_ENTRY_FIELD_NUMBER: _ClassVar[int]
    LAST_ID_FIELD_NUMBER: _ClassVar[int]
    LENGTH_FIELD_NUMBER: _ClassVar[int]
    MAX_DELETED_ID_FIELD_NUMBER: _ClassVar[int]
    NOW_MS_FIELD_NUMBER: _ClassVar[int]
    entries: _containers.RepeatedCompositeFieldContainer[StreamEntry]
    entries_added: int
    first_entry: StreamEntry
    first_id: StreamId
    group_count: int
    groups: _containers.RepeatedCompositeFieldContainer[StreamGroup]
    last_entry: StreamEntry
    last_id: StreamId
    length: int
    max_deleted_id: StreamId
    now_ms: int
    def __init__(self, length: _Optional[int] = ..., last_id: _Optional[_Union[StreamId, _Mapping]] = ..., max_deleted_id: _Optional[_Union[StreamId, _Mapping]] = ..., entries_added: _Optional[int] = ..., first_id: _Optional[_Union[StreamId, _Mapping]] = ..., group_count: _Optional[int] = ..., first_entry: _Optional[_Union[StreamEntry, _Mapping]] = ..., last_entry: _Optional[_Union[StreamEntry, _Mapping]] = ..., entries: _Optional[_Iterable[_Union[StreamEntry, _Mapping]]] = ..., groups: _Optional[_Iterable[_Union[StreamGroup, _Mapping]]] = ..., now_ms: _Optional[int] = ...) -> None: ...

class StreamItem(_message.Message):
    __slots__ = ["backup", "code", "end", "hint", "id", "message", "more_fragments", "range", "revision", "topic", "watch"]
    BACKUP_FIELD_NUMBER: _ClassVar[int]
    CODE_FIELD_NUMBER: _ClassVar[int]
    END_FIELD_NUMBER: _ClassVar[int]
    HINT_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    MORE_FRAGMENTS_FIELD_NUMBER: _ClassVar[int]
    RANGE_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    WATCH_FIELD_NUMBER: _ClassVar[int]
    backup: BackupPiece
    code: Code
    end: bool
    hint: Hint
    id: int
    message: str
    more_fragments: bool
    range: RangeResult
    revision: int
    topic: TopicMessages
    watch: WatchEvents
    def __init__(self, id: _Optional[int] = ..., end: _Optional[bool] = ..., more_fragments: _Optional[bool] = ..., code: _Optional[_Union[Code, str]] = ..., message: _Optional[str] = ..., revision: _Optional[int] = ..., hint: _Optional[_Union[Hint, _Mapping]] = ..., range: _Optional[_Union[RangeResult, _Mapping]] = ..., watch: _Optional[_Union[WatchEvents, _Mapping]] = ..., topic: _Optional[_Union[TopicMessages, _Mapping]] = ..., backup: _Optional[_Union[BackupPiece, _Mapping]] = ...) -> None: ...

class StreamLen(_message.Message):
    __slots__ = ["at_revision", "key"]
    AT_REVISION_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    at_revision: int
    key: bytes
    def __init__(self, key: _Optional[bytes] = ..., at_revision: _Optional[int] = ...) -> None: ...

class StreamLoad(_message.Message):
    __slots__ = ["content", "key", "replace"]
    CONTENT_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    REPLACE_FIELD_NUMBER: _ClassVar[int]
    content: StreamContent
    key: bytes
    replace: bool
    def __init__(self, key: _Optional[bytes] = ..., content: _Optional[_Union[StreamContent, _Mapping]] = ..., replace: _Optional[bool] = ...) -> None: ...

class StreamPending(_message.Message):
    __slots__ = ["consumer", "delivered_ms", "deliveries", "id"]
    CONSUMER_FIELD_NUMBER: _ClassVar[int]
    DELIVERED_MS_FIELD_NUMBER: _ClassVar[int]
    DELIVERIES_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    consumer: bytes
    delivered_ms: int
    deliveries: int
    id: StreamId
    def __init__(self, id: _Optional[_Union[StreamId, _Mapping]] = ..., consumer: _Optional[bytes] = ..., delivered_ms: _Optional[int] = ..., deliveries: _Optional[int] = ...) -> None: ...

class StreamPosition(_message.Message):
    __slots__ = ["id"]
    FROM_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    id: StreamId
    def __init__(self, id: _Optional[_Union[StreamId, _Mapping]] = ..., **kwargs) -> None: ...

class StreamRange(_message.Message):
    __slots__ = ["at_revision", "descending", "key", "limit", "max", "min"]
    AT_REVISION_FIELD_NUMBER: _ClassVar[int]
    DESCENDING_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    MAX_FIELD_NUMBER: _ClassVar[int]
    MIN_FIELD_NUMBER: _ClassVar[int]
    at_revision: int
    descending: bool
    key: bytes
    limit: int
    max: StreamId
    min: StreamId
    def __init__(self, key: _Optional[bytes] = ..., min: _Optional[_Union[StreamId, _Mapping]] = ..., max: _Optional[_Union[StreamId, _Mapping]] = ..., descending: _Optional[bool] = ..., limit: _Optional[int] = ..., at_revision: _Optional[int] = ...) -> None: ...

class StreamRead(_message.Message):
    __slots__ = ["block_ms", "keys", "limit", "positions"]
    BLOCK_MS_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    POSITIONS_FIELD_NUMBER: _ClassVar[int]
    block_ms: int
    keys: _containers.RepeatedScalarFieldContainer[bytes]
    limit: int
    positions: _containers.RepeatedCompositeFieldContainer[StreamPosition]
    def __init__(self, keys: _Optional[_Iterable[bytes]] = ..., positions: _Optional[_Iterable[_Union[StreamPosition, _Mapping]]] = ..., limit: _Optional[int] = ..., block_ms: _Optional[int] = ...) -> None: ...

class StreamReadResult(_message.Message):
    __slots__ = ["streams"]
    STREAMS_FIELD_NUMBER: _ClassVar[int]
    streams: _containers.RepeatedCompositeFieldContainer[StreamEntries]
    def __init__(self, streams: _Optional[_Iterable[_Union[StreamEntries, _Mapping]]] = ...) -> None: ...

class StreamRetention(_message.Message):
    __slots__ = ["approximate", "limit", "max_length", "min_id", "references", "step"]
    APPROXIMATE_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    MAX_LENGTH_FIELD_NUMBER: _ClassVar[int]
    MIN_ID_FIELD_NUMBER: _ClassVar[int]
    REFERENCES_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    approximate: bool
    limit: int
    max_length: int
    min_id: StreamId
    references: StreamReferences
    step: int
    def __init__(self, max_length: _Optional[int] = ..., min_id: _Optional[_Union[StreamId, _Mapping]] = ..., approximate: _Optional[bool] = ..., limit: _Optional[int] = ..., references: _Optional[_Union[StreamReferences, str]] = ..., step: _Optional[int] = ...) -> None: ...

class StreamSet(_message.Message):
    __slots__ = ["entries_added", "key", "last_id", "max_deleted_id"]
    ENTRIES_ADDED_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LAST_ID_FIELD_NUMBER: _ClassVar[int]
    MAX_DELETED_ID_FIELD_NUMBER: _ClassVar[int]
    entries_added: int
    key: bytes
    last_id: StreamId
    max_deleted_id: StreamId
    def __init__(self, key: _Optional[bytes] = ..., last_id: _Optional[_Union[StreamId, _Mapping]] = ..., entries_added: _Optional[int] = ..., max_deleted_id: _Optional[_Union[StreamId, _Mapping]] = ...) -> None: ...

class StreamTrim(_message.Message):
    __slots__ = ["key", "trim"]
    KEY_FIELD_NUMBER: _ClassVar[int]
    TRIM_FIELD_NUMBER: _ClassVar[int]
    key: bytes
    trim: StreamRetention
    def __init__(self, key: _Optional[bytes] = ..., trim: _Optional[_Union[StreamRetention, _Mapping]] = ...) -> None: ...

class StringPair(_message.Message):
    __slots__ = ["key", "value"]
    KEY_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    key: bytes
    value: bytes
    def __init__(self, key: _Optional[bytes] = ..., value: _Optional[bytes] = ...) -> None: ...

class Subscribe(_message.Message):
    __slots__ = ["credit", "last", "pattern", "progress_ms", "require_leader_ms", "start_revision", "topic"]
    CREDIT_FIELD_NUMBER: _ClassVar[int]
    LAST_FIELD_NUMBER: _ClassVar[int]
    PATTERN_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_MS_FIELD_NUMBER: _ClassVar[int]
    REQUIRE_LEADER_MS_FIELD_NUMBER: _ClassVar[int]
    START_REVISION_FIELD_NUMBER: _ClassVar[int]
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    credit: int
    last: int
    pattern: bool
    progress_ms: int
    require_leader_ms: int
    start_revision: int
    topic: bytes
    def __init__(self, topic: _Optional[bytes] = ..., pattern: _Optional[bool] = ..., start_revision: _Optional[int] = ..., last: _Optional[int] = ..., credit: _Optional[int] = ..., progress_ms: _Optional[int] = ..., require_leader_ms: _Optional[int] = ...) -> None: ...

class Subscribers(_message.Message):
    __slots__ = ["kind", "lists", "names", "prefix"]
    KIND_FIELD_NUMBER: _ClassVar[int]
    LISTS_FIELD_NUMBER: _ClassVar[int]
    NAMES_FIELD_NUMBER: _ClassVar[int]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    kind: SubscriberKind
    lists: bool
    names: _containers.RepeatedScalarFieldContainer[bytes]
    prefix: bytes
    def __init__(self, kind: _Optional[_Union[SubscriberKind, str]] = ..., names: _Optional[_Iterable[bytes]] = ..., lists: _Optional[bool] = ..., prefix: _Optional[bytes] = ...) -> None: ...

class SubscribersResult(_message.Message):
    __slots__ = ["counts", "names", "patterns"]
    COUNTS_FIELD_NUMBER: _ClassVar[int]
    NAMES_FIELD_NUMBER: _ClassVar[int]
    PATTERNS_FIELD_NUMBER: _ClassVar[int]
    counts: _containers.RepeatedScalarFieldContainer[int]
    names: _containers.RepeatedScalarFieldContainer[bytes]
    patterns: int
    def __init__(self, counts: _Optional[_Iterable[int]] = ..., names: _Optional[_Iterable[bytes]] = ..., patterns: _Optional[int] = ...) -> None: ...

class SubscribersSet(_message.Message):
    __slots__ = ["after", "has_uncounted", "node_id", "resets", "rows", "stamp"]
    class Row(_message.Message):
        __slots__ = ["count", "kind", "name"]
        COUNT_FIELD_NUMBER: _ClassVar[int]
        KIND_FIELD_NUMBER: _ClassVar[int]
        NAME_FIELD_NUMBER: _ClassVar[int]
        count: int
        kind: SubscriberKind
        name: bytes
        def __init__(self, kind: _Optional[_Union[SubscriberKind, str]] = ..., name: _Optional[bytes] = ..., count: _Optional[int] = ...) -> None: ...
    AFTER_FIELD_NUMBER: _ClassVar[int]
    HAS_UNCOUNTED_FIELD_NUMBER: _ClassVar[int]
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    RESETS_FIELD_NUMBER: _ClassVar[int]
    ROWS_FIELD_NUMBER: _ClassVar[int]
    STAMP_FIELD_NUMBER: _ClassVar[int]
    after: int
    has_uncounted: bool
    node_id: int
    resets: bool
    rows: _containers.RepeatedCompositeFieldContainer[SubscribersSet.Row]
    stamp: int
    def __init__(self, node_id: _Optional[int] = ..., stamp: _Optional[int] = ..., after: _Optional[int] = ..., resets: _Optional[bool] = ..., has_uncounted: _Optional[bool] = ..., rows: _Optional[_Iterable[_Union[SubscribersSet.Row, _Mapping]]] = ...) -> None: ...

class TopicInfo(_message.Message):
    __slots__ = ["bytes", "messages", "newest_revision", "subscribers", "topic"]
    BYTES_FIELD_NUMBER: _ClassVar[int]
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    NEWEST_REVISION_FIELD_NUMBER: _ClassVar[int]
    SUBSCRIBERS_FIELD_NUMBER: _ClassVar[int]
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    bytes: int
    messages: int
    newest_revision: int
    subscribers: int
    topic: bytes
    def __init__(self, topic: _Optional[bytes] = ..., subscribers: _Optional[int] = ..., messages: _Optional[int] = ..., bytes: _Optional[int] = ..., newest_revision: _Optional[int] = ...) -> None: ...

class TopicList(_message.Message):
    __slots__ = ["cursor", "limit", "prefix"]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    cursor: bytes
    limit: int
    prefix: bytes
    def __init__(self, prefix: _Optional[bytes] = ..., cursor: _Optional[bytes] = ..., limit: _Optional[int] = ...) -> None: ...

class TopicListResult(_message.Message):
    __slots__ = ["more", "topics"]
    MORE_FIELD_NUMBER: _ClassVar[int]
    TOPICS_FIELD_NUMBER: _ClassVar[int]
    more: bool
    topics: _containers.RepeatedCompositeFieldContainer[TopicInfo]
    def __init__(self, topics: _Optional[_Iterable[_Union[TopicInfo, _Mapping]]] = ..., more: _Optional[bool] = ...) -> None: ...

class TopicMessage(_message.Message):
    __slots__ = ["payload", "revision", "topic"]
    PAYLOAD_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    payload: bytes
    revision: int
    topic: bytes
    def __init__(self, topic: _Optional[bytes] = ..., payload: _Optional[bytes] = ..., revision: _Optional[int] = ...) -> None: ...

class TopicMessages(_message.Message):
    __slots__ = ["gap_from", "gap_to", "messages", "revision"]
    GAP_FROM_FIELD_NUMBER: _ClassVar[int]
    GAP_TO_FIELD_NUMBER: _ClassVar[int]
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    gap_from: int
    gap_to: int
    messages: _containers.RepeatedCompositeFieldContainer[TopicMessage]
    revision: int
    def __init__(self, messages: _Optional[_Iterable[_Union[TopicMessage, _Mapping]]] = ..., gap_from: _Optional[int] = ..., gap_to: _Optional[int] = ..., revision: _Optional[int] = ...) -> None: ...

class Touch(_message.Message):
    __slots__ = ["keys"]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    keys: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, keys: _Optional[_Iterable[bytes]] = ...) -> None: ...

class Ttl(_message.Message):
    __slots__ = ["key"]
    KEY_FIELD_NUMBER: _ClassVar[int]
    key: bytes
    def __init__(self, key: _Optional[bytes] = ...) -> None: ...

class TtlResult(_message.Message):
    __slots__ = ["lease_id", "remaining_ms", "until_ms"]
    LEASE_ID_FIELD_NUMBER: _ClassVar[int]
    REMAINING_MS_FIELD_NUMBER: _ClassVar[int]
    UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    lease_id: int
    remaining_ms: int
    until_ms: int
    def __init__(self, remaining_ms: _Optional[int] = ..., lease_id: _Optional[int] = ..., until_ms: _Optional[int] = ...) -> None: ...

class Txn(_message.Message):
    __slots__ = ["compares", "compares_first", "compressed", "each_alone", "is_group", "otherwise", "reply_limit", "then", "whole_ranges"]
    COMPARES_FIELD_NUMBER: _ClassVar[int]
    COMPARES_FIRST_FIELD_NUMBER: _ClassVar[int]
    COMPRESSED_FIELD_NUMBER: _ClassVar[int]
    EACH_ALONE_FIELD_NUMBER: _ClassVar[int]
    IS_GROUP_FIELD_NUMBER: _ClassVar[int]
    OTHERWISE_FIELD_NUMBER: _ClassVar[int]
    REPLY_LIMIT_FIELD_NUMBER: _ClassVar[int]
    THEN_FIELD_NUMBER: _ClassVar[int]
    WHOLE_RANGES_FIELD_NUMBER: _ClassVar[int]
    compares: _containers.RepeatedCompositeFieldContainer[Compare]
    compares_first: bool
    compressed: _containers.RepeatedScalarFieldContainer[bytes]
    each_alone: bool
    is_group: bool
    otherwise: _containers.RepeatedCompositeFieldContainer[Request]
    reply_limit: int
    then: _containers.RepeatedCompositeFieldContainer[Request]
    whole_ranges: bool
    def __init__(self, compares: _Optional[_Iterable[_Union[Compare, _Mapping]]] = ..., then: _Optional[_Iterable[_Union[Request, _Mapping]]] = ..., otherwise: _Optional[_Iterable[_Union[Request, _Mapping]]] = ..., each_alone: _Optional[bool] = ..., reply_limit: _Optional[int] = ..., compares_first: _Optional[bool] = ..., is_group: _Optional[bool] = ..., compressed: _Optional[_Iterable[bytes]] = ..., whole_ranges: _Optional[bool] = ...) -> None: ...

class TxnResult(_message.Message):
    __slots__ = ["replies", "succeeded"]
    REPLIES_FIELD_NUMBER: _ClassVar[int]
    SUCCEEDED_FIELD_NUMBER: _ClassVar[int]
    replies: _containers.RepeatedCompositeFieldContainer[Reply]
    succeeded: bool
    def __init__(self, succeeded: _Optional[bool] = ..., replies: _Optional[_Iterable[_Union[Reply, _Mapping]]] = ...) -> None: ...

class TypeOf(_message.Message):
    __slots__ = ["at_revision", "key"]
    AT_REVISION_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    at_revision: int
    key: bytes
    def __init__(self, key: _Optional[bytes] = ..., at_revision: _Optional[int] = ...) -> None: ...

class TypeResult(_message.Message):
    __slots__ = ["is_json", "type"]
    IS_JSON_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    is_json: bool
    type: Type
    def __init__(self, type: _Optional[_Union[Type, str]] = ..., is_json: _Optional[bool] = ...) -> None: ...

class UpgradeWithout(_message.Message):
    __slots__ = ["node_ids"]
    NODE_IDS_FIELD_NUMBER: _ClassVar[int]
    node_ids: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, node_ids: _Optional[_Iterable[int]] = ...) -> None: ...

class Usage(_message.Message):
    __slots__ = ["bytes", "name", "rate_limited", "refused", "requests"]
    BYTES_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    RATE_LIMITED_FIELD_NUMBER: _ClassVar[int]
    REFUSED_FIELD_NUMBER: _ClassVar[int]
    REQUESTS_FIELD_NUMBER: _ClassVar[int]
    bytes: int
    name: bytes
    rate_limited: int
    refused: int
    requests: int
    def __init__(self, name: _Optional[bytes] = ..., requests: _Optional[int] = ..., bytes: _Optional[int] = ..., rate_limited: _Optional[int] = ..., refused: _Optional[int] = ...) -> None: ...

class UsageReport(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class UsageReportResult(_message.Message):
    __slots__ = ["prefixes", "users"]
    PREFIXES_FIELD_NUMBER: _ClassVar[int]
    USERS_FIELD_NUMBER: _ClassVar[int]
    prefixes: _containers.RepeatedCompositeFieldContainer[Usage]
    users: _containers.RepeatedCompositeFieldContainer[Usage]
    def __init__(self, users: _Optional[_Iterable[_Union[Usage, _Mapping]]] = ..., prefixes: _Optional[_Iterable[_Union[Usage, _Mapping]]] = ...) -> None: ...

class User(_message.Message):
    __slots__ = ["access_keys", "by_certificate", "enabled", "grants", "has_password", "id", "identity", "limits", "name", "passwords", "redis_rules", "roles", "verifier"]
    ACCESS_KEYS_FIELD_NUMBER: _ClassVar[int]
    BY_CERTIFICATE_FIELD_NUMBER: _ClassVar[int]
    ENABLED_FIELD_NUMBER: _ClassVar[int]
    GRANTS_FIELD_NUMBER: _ClassVar[int]
    HAS_PASSWORD_FIELD_NUMBER: _ClassVar[int]
    IDENTITY_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    LIMITS_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    PASSWORDS_FIELD_NUMBER: _ClassVar[int]
    REDIS_RULES_FIELD_NUMBER: _ClassVar[int]
    ROLES_FIELD_NUMBER: _ClassVar[int]
    VERIFIER_FIELD_NUMBER: _ClassVar[int]
    access_keys: _containers.RepeatedCompositeFieldContainer[AccessKey]
    by_certificate: bool
    enabled: bool
    grants: _containers.RepeatedCompositeFieldContainer[Grant]
    has_password: bool
    id: int
    identity: int
    limits: UserLimits
    name: str
    passwords: _containers.RepeatedCompositeFieldContainer[Password]
    redis_rules: str
    roles: _containers.RepeatedScalarFieldContainer[str]
    verifier: str
    def __init__(self, name: _Optional[str] = ..., id: _Optional[int] = ..., identity: _Optional[int] = ..., enabled: _Optional[bool] = ..., has_password: _Optional[bool] = ..., by_certificate: _Optional[bool] = ..., roles: _Optional[_Iterable[str]] = ..., grants: _Optional[_Iterable[_Union[Grant, _Mapping]]] = ..., limits: _Optional[_Union[UserLimits, _Mapping]] = ..., redis_rules: _Optional[str] = ..., verifier: _Optional[str] = ..., passwords: _Optional[_Iterable[_Union[Password, _Mapping]]] = ..., access_keys: _Optional[_Iterable[_Union[AccessKey, _Mapping]]] = ...) -> None: ...

class UserDelete(_message.Message):
    __slots__ = ["name"]
    NAME_FIELD_NUMBER: _ClassVar[int]
    name: str
    def __init__(self, name: _Optional[str] = ...) -> None: ...

class UserLimits(_message.Message):
    __slots__ = ["bytes_per_s", "leases", "requests_per_s", "watches", "work", "work_per_s"]
    BYTES_PER_S_FIELD_NUMBER: _ClassVar[int]
    LEASES_FIELD_NUMBER: _ClassVar[int]
    REQUESTS_PER_S_FIELD_NUMBER: _ClassVar[int]
    WATCHES_FIELD_NUMBER: _ClassVar[int]
    WORK_FIELD_NUMBER: _ClassVar[int]
    WORK_PER_S_FIELD_NUMBER: _ClassVar[int]
    bytes_per_s: int
    leases: int
    requests_per_s: int
    watches: int
    work: int
    work_per_s: int
    def __init__(self, requests_per_s: _Optional[int] = ..., bytes_per_s: _Optional[int] = ..., leases: _Optional[int] = ..., watches: _Optional[int] = ..., work: _Optional[int] = ..., work_per_s: _Optional[int] = ...) -> None: ...

class UserList(_message.Message):
    __slots__ = ["cursor", "limit", "name", "with_verifiers"]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    WITH_VERIFIERS_FIELD_NUMBER: _ClassVar[int]
    cursor: str
    limit: int
    name: str
    with_verifiers: bool
    def __init__(self, name: _Optional[str] = ..., cursor: _Optional[str] = ..., limit: _Optional[int] = ..., with_verifiers: _Optional[bool] = ...) -> None: ...

class UserListResult(_message.Message):
    __slots__ = ["more", "users"]
    MORE_FIELD_NUMBER: _ClassVar[int]
    USERS_FIELD_NUMBER: _ClassVar[int]
    more: bool
    users: _containers.RepeatedCompositeFieldContainer[User]
    def __init__(self, users: _Optional[_Iterable[_Union[User, _Mapping]]] = ..., more: _Optional[bool] = ...) -> None: ...

class UserSet(_message.Message):
    __slots__ = ["add_access_keys", "add_passwords", "add_roles", "at_bootstrap", "by_certificate", "bytes_per_s", "clear_access_keys", "clear_roles", "dry_run", "enabled", "grants", "if_absent", "if_present", "leases", "logout", "name", "no_password", "password", "password_sha256", "redis_rules", "remove_access_keys", "remove_passwords", "remove_roles", "requests_per_s", "verifier", "watches", "work", "work_per_s"]
    ADD_ACCESS_KEYS_FIELD_NUMBER: _ClassVar[int]
    ADD_PASSWORDS_FIELD_NUMBER: _ClassVar[int]
    ADD_ROLES_FIELD_NUMBER: _ClassVar[int]
    AT_BOOTSTRAP_FIELD_NUMBER: _ClassVar[int]
    BYTES_PER_S_FIELD_NUMBER: _ClassVar[int]
    BY_CERTIFICATE_FIELD_NUMBER: _ClassVar[int]
    CLEAR_ACCESS_KEYS_FIELD_NUMBER: _ClassVar[int]
    CLEAR_ROLES_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    ENABLED_FIELD_NUMBER: _ClassVar[int]
    GRANTS_FIELD_NUMBER: _ClassVar[int]
    IF_ABSENT_FIELD_NUMBER: _ClassVar[int]
    IF_PRESENT_FIELD_NUMBER: _ClassVar[int]
    LEASES_FIELD_NUMBER: _ClassVar[int]
    LOGOUT_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    NO_PASSWORD_FIELD_NUMBER: _ClassVar[int]
    PASSWORD_FIELD_NUMBER: _ClassVar[int]
    PASSWORD_SHA256_FIELD_NUMBER: _ClassVar[int]
    REDIS_RULES_FIELD_NUMBER: _ClassVar[int]
    REMOVE_ACCESS_KEYS_FIELD_NUMBER: _ClassVar[int]
    REMOVE_PASSWORDS_FIELD_NUMBER: _ClassVar[int]
    REMOVE_ROLES_FIELD_NUMBER: _ClassVar[int]
    REQUESTS_PER_S_FIELD_NUMBER: _ClassVar[int]
    VERIFIER_FIELD_NUMBER: _ClassVar[int]
    WATCHES_FIELD_NUMBER: _ClassVar[int]
    WORK_FIELD_NUMBER: _ClassVar[int]
    WORK_PER_S_FIELD_NUMBER: _ClassVar[int]
    add_access_keys: _containers.RepeatedCompositeFieldContainer[AccessKey]
    add_passwords: _containers.RepeatedCompositeFieldContainer[Password]
    add_roles: _containers.RepeatedScalarFieldContainer[str]
    at_bootstrap: bool
    by_certificate: bool
    bytes_per_s: int
    clear_access_keys: bool
    clear_roles: bool
    dry_run: bool
    enabled: bool
    grants: GrantChange
    if_absent: bool
    if_present: bool
    leases: int
    logout: bool
    name: str
    no_password: bool
    password: bytes
    password_sha256: bytes
    redis_rules: str
    remove_access_keys: _containers.RepeatedScalarFieldContainer[str]
    remove_passwords: _containers.RepeatedCompositeFieldContainer[Password]
    remove_roles: _containers.RepeatedScalarFieldContainer[str]
    requests_per_s: int
    verifier: str
    watches: int
    work: int
    work_per_s: int
    def __init__(self, name: _Optional[str] = ..., if_absent: _Optional[bool] = ..., if_present: _Optional[bool] = ..., no_password: _Optional[bool] = ..., password: _Optional[bytes] = ..., password_sha256: _Optional[bytes] = ..., verifier: _Optional[str] = ..., enabled: _Optional[bool] = ..., by_certificate: _Optional[bool] = ..., clear_roles: _Optional[bool] = ..., remove_roles: _Optional[_Iterable[str]] = ..., add_roles: _Optional[_Iterable[str]] = ..., grants: _Optional[_Union[GrantChange, _Mapping]] = ..., requests_per_s: _Optional[int] = ..., bytes_per_s: _Optional[int] = ..., leases: _Optional[int] = ..., watches: _Optional[int] = ..., redis_rules: _Optional[str] = ..., logout: _Optional[bool] = ..., at_bootstrap: _Optional[bool] = ..., work: _Optional[int] = ..., work_per_s: _Optional[int] = ..., remove_passwords: _Optional[_Iterable[_Union[Password, _Mapping]]] = ..., add_passwords: _Optional[_Iterable[_Union[Password, _Mapping]]] = ..., clear_access_keys: _Optional[bool] = ..., remove_access_keys: _Optional[_Iterable[str]] = ..., add_access_keys: _Optional[_Iterable[_Union[AccessKey, _Mapping]]] = ..., dry_run: _Optional[bool] = ...) -> None: ...

class UserSetResult(_message.Message):
    __slots__ = ["access_keys_added", "access_keys_removed", "changed", "passwords_added", "passwords_kept", "passwords_removed"]
    ACCESS_KEYS_ADDED_FIELD_NUMBER: _ClassVar[int]
    ACCESS_KEYS_REMOVED_FIELD_NUMBER: _ClassVar[int]
    CHANGED_FIELD_NUMBER: _ClassVar[int]
    PASSWORDS_ADDED_FIELD_NUMBER: _ClassVar[int]
    PASSWORDS_KEPT_FIELD_NUMBER: _ClassVar[int]
    PASSWORDS_REMOVED_FIELD_NUMBER: _ClassVar[int]
    access_keys_added: int
    access_keys_removed: int
    changed: bool
    passwords_added: int
    passwords_kept: int
    passwords_removed: int
    def __init__(self, changed: _Optional[bool] = ..., passwords_added: _Optional[int] = ..., passwords_removed: _Optional[int] = ..., passwords_kept: _Optional[int] = ..., access_keys_added: _Optional[int] = ..., access_keys_removed: _Optional[int] = ...) -> None: ...

class Watch(_message.Message):
    __slots__ = ["credit", "keys_only", "kinds", "no_elements", "progress_ms", "range", "require_leader_ms", "skip_idle", "start_revision", "types", "with_previous"]
    CREDIT_FIELD_NUMBER: _ClassVar[int]
    KEYS_ONLY_FIELD_NUMBER: _ClassVar[int]
    KINDS_FIELD_NUMBER: _ClassVar[int]
    NO_ELEMENTS_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_MS_FIELD_NUMBER: _ClassVar[int]
    RANGE_FIELD_NUMBER: _ClassVar[int]
    REQUIRE_LEADER_MS_FIELD_NUMBER: _ClassVar[int]
    SKIP_IDLE_FIELD_NUMBER: _ClassVar[int]
    START_REVISION_FIELD_NUMBER: _ClassVar[int]
    TYPES_FIELD_NUMBER: _ClassVar[int]
    WITH_PREVIOUS_FIELD_NUMBER: _ClassVar[int]
    credit: int
    keys_only: bool
    kinds: _containers.RepeatedScalarFieldContainer[EventKind]
    no_elements: bool
    progress_ms: int
    range: KeyRange
    require_leader_ms: int
    skip_idle: bool
    start_revision: int
    types: _containers.RepeatedScalarFieldContainer[Type]
    with_previous: bool
    def __init__(self, range: _Optional[_Union[KeyRange, _Mapping]] = ..., start_revision: _Optional[int] = ..., kinds: _Optional[_Iterable[_Union[EventKind, str]]] = ..., types: _Optional[_Iterable[_Union[Type, str]]] = ..., with_previous: _Optional[bool] = ..., progress_ms: _Optional[int] = ..., require_leader_ms: _Optional[int] = ..., credit: _Optional[int] = ..., keys_only: _Optional[bool] = ..., no_elements: _Optional[bool] = ..., skip_idle: _Optional[bool] = ...) -> None: ...

class WatchEvents(_message.Message):
    __slots__ = ["events", "revision"]
    EVENTS_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    events: _containers.RepeatedCompositeFieldContainer[Event]
    revision: int
    def __init__(self, revision: _Optional[int] = ..., events: _Optional[_Iterable[_Union[Event, _Mapping]]] = ...) -> None: ...

class WhoAmI(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class WhoAmIResult(_message.Message):
    __slots__ = ["administrator", "mode", "roles", "user"]
    ADMINISTRATOR_FIELD_NUMBER: _ClassVar[int]
    MODE_FIELD_NUMBER: _ClassVar[int]
    ROLES_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    administrator: bool
    mode: AuthMode
    roles: _containers.RepeatedCompositeFieldContainer[Role]
    user: User
    def __init__(self, mode: _Optional[_Union[AuthMode, str]] = ..., user: _Optional[_Union[User, _Mapping]] = ..., roles: _Optional[_Iterable[_Union[Role, _Mapping]]] = ..., administrator: _Optional[bool] = ...) -> None: ...

class ZSetAdd(_message.Message):
    __slots__ = ["if_absent", "if_greater", "if_less", "if_present", "increment", "key", "members"]
    IF_ABSENT_FIELD_NUMBER: _ClassVar[int]
    IF_GREATER_FIELD_NUMBER: _ClassVar[int]
    IF_LESS_FIELD_NUMBER: _ClassVar[int]
    IF_PRESENT_FIELD_NUMBER: _ClassVar[int]
    INCREMENT_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    MEMBERS_FIELD_NUMBER: _ClassVar[int]
    if_absent: bool
    if_greater: bool
    if_less: bool
    if_present: bool
    increment: bool
    key: bytes
    members: _containers.RepeatedCompositeFieldContainer[ZSetMember]
    def __init__(self, key: _Optional[bytes] = ..., members: _Optional[_Iterable[_Union[ZSetMember, _Mapping]]] = ..., if_absent: _Optional[bool] = ..., if_present: _Optional[bool] = ..., if_greater: _Optional[bool] = ..., if_less: _Optional[bool] = ..., increment: _Optional[bool] = ...) -> None: ...

class ZSetAddResult(_message.Message):
    __slots__ = ["added", "changed", "score"]
    ADDED_FIELD_NUMBER: _ClassVar[int]
    CHANGED_FIELD_NUMBER: _ClassVar[int]
    SCORE_FIELD_NUMBER: _ClassVar[int]
    added: int
    changed: int
    score: float
    def __init__(self, added: _Optional[int] = ..., changed: _Optional[int] = ..., score: _Optional[float] = ...) -> None: ...

class ZSetCombine(_message.Message):
    __slots__ = ["aggregate", "at_revision", "combination", "keys", "store", "weights", "with_sets"]
    AGGREGATE_FIELD_NUMBER: _ClassVar[int]
    AT_REVISION_FIELD_NUMBER: _ClassVar[int]
    COMBINATION_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    STORE_FIELD_NUMBER: _ClassVar[int]
    WEIGHTS_FIELD_NUMBER: _ClassVar[int]
    WITH_SETS_FIELD_NUMBER: _ClassVar[int]
    aggregate: Aggregate
    at_revision: int
    combination: Combination
    keys: _containers.RepeatedScalarFieldContainer[bytes]
    store: bytes
    weights: _containers.RepeatedScalarFieldContainer[float]
    with_sets: bool
    def __init__(self, combination: _Optional[_Union[Combination, str]] = ..., keys: _Optional[_Iterable[bytes]] = ..., weights: _Optional[_Iterable[float]] = ..., aggregate: _Optional[_Union[Aggregate, str]] = ..., store: _Optional[bytes] = ..., at_revision: _Optional[int] = ..., with_sets: _Optional[bool] = ...) -> None: ...

class ZSetCount(_message.Message):
    __slots__ = ["at_revision", "key", "span"]
    AT_REVISION_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    SPAN_FIELD_NUMBER: _ClassVar[int]
    at_revision: int
    key: bytes
    span: ZSetSpan
    def __init__(self, key: _Optional[bytes] = ..., span: _Optional[_Union[ZSetSpan, _Mapping]] = ..., at_revision: _Optional[int] = ...) -> None: ...

class ZSetMember(_message.Message):
    __slots__ = ["member", "score"]
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    SCORE_FIELD_NUMBER: _ClassVar[int]
    member: bytes
    score: float
    def __init__(self, member: _Optional[bytes] = ..., score: _Optional[float] = ...) -> None: ...

class ZSetMembersResult(_message.Message):
    __slots__ = ["key", "members", "more", "rest", "stored"]
    KEY_FIELD_NUMBER: _ClassVar[int]
    MEMBERS_FIELD_NUMBER: _ClassVar[int]
    MORE_FIELD_NUMBER: _ClassVar[int]
    REST_FIELD_NUMBER: _ClassVar[int]
    STORED_FIELD_NUMBER: _ClassVar[int]
    key: bytes
    members: _containers.RepeatedCompositeFieldContainer[ZSetMember]
    more: bool
    rest: int
    stored: int
    def __init__(self, members: _Optional[_Iterable[_Union[ZSetMember, _Mapping]]] = ..., more: _Optional[bool] = ..., stored: _Optional[int] = ..., key: _Optional[bytes] = ..., rest: _Optional[int] = ...) -> None: ...

class ZSetPop(_message.Message):
    __slots__ = ["block_ms", "count", "greatest", "key", "keys"]
    BLOCK_MS_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    GREATEST_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    block_ms: int
    count: int
    greatest: bool
    key: bytes
    keys: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, key: _Optional[bytes] = ..., greatest: _Optional[bool] = ..., count: _Optional[int] = ..., keys: _Optional[_Iterable[bytes]] = ..., block_ms: _Optional[int] = ...) -> None: ...

class ZSetRandom(_message.Message):
    __slots__ = ["count", "key", "repeats"]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    REPEATS_FIELD_NUMBER: _ClassVar[int]
    count: int
    key: bytes
    repeats: bool
    def __init__(self, key: _Optional[bytes] = ..., count: _Optional[int] = ..., repeats: _Optional[bool] = ...) -> None: ...

class ZSetRange(_message.Message):
    __slots__ = ["at_revision", "descending", "key", "limit", "offset", "span", "store", "with_rest"]
    AT_REVISION_FIELD_NUMBER: _ClassVar[int]
    DESCENDING_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    SPAN_FIELD_NUMBER: _ClassVar[int]
    STORE_FIELD_NUMBER: _ClassVar[int]
    WITH_REST_FIELD_NUMBER: _ClassVar[int]
    at_revision: int
    descending: bool
    key: bytes
    limit: int
    offset: int
    span: ZSetSpan
    store: bytes
    with_rest: bool
    def __init__(self, key: _Optional[bytes] = ..., span: _Optional[_Union[ZSetSpan, _Mapping]] = ..., descending: _Optional[bool] = ..., offset: _Optional[int] = ..., limit: _Optional[int] = ..., at_revision: _Optional[int] = ..., store: _Optional[bytes] = ..., with_rest: _Optional[bool] = ...) -> None: ...

class ZSetRank(_message.Message):
    __slots__ = ["at_revision", "descending", "key", "member"]
    AT_REVISION_FIELD_NUMBER: _ClassVar[int]
    DESCENDING_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    at_revision: int
    descending: bool
    key: bytes
    member: bytes
    def __init__(self, key: _Optional[bytes] = ..., member: _Optional[bytes] = ..., descending: _Optional[bool] = ..., at_revision: _Optional[int] = ...) -> None: ...

class ZSetRankResult(_message.Message):
    __slots__ = ["rank", "score"]
    RANK_FIELD_NUMBER: _ClassVar[int]
    SCORE_FIELD_NUMBER: _ClassVar[int]
    rank: int
    score: float
    def __init__(self, rank: _Optional[int] = ..., score: _Optional[float] = ...) -> None: ...

class ZSetRemove(_message.Message):
    __slots__ = ["key", "members"]
    KEY_FIELD_NUMBER: _ClassVar[int]
    MEMBERS_FIELD_NUMBER: _ClassVar[int]
    key: bytes
    members: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, key: _Optional[bytes] = ..., members: _Optional[_Iterable[bytes]] = ...) -> None: ...

class ZSetRemoveRange(_message.Message):
    __slots__ = ["key", "span"]
    KEY_FIELD_NUMBER: _ClassVar[int]
    SPAN_FIELD_NUMBER: _ClassVar[int]
    key: bytes
    span: ZSetSpan
    def __init__(self, key: _Optional[bytes] = ..., span: _Optional[_Union[ZSetSpan, _Mapping]] = ...) -> None: ...

class ZSetScore(_message.Message):
    __slots__ = ["at_revision", "key", "members"]
    AT_REVISION_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    MEMBERS_FIELD_NUMBER: _ClassVar[int]
    at_revision: int
    key: bytes
    members: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, key: _Optional[bytes] = ..., members: _Optional[_Iterable[bytes]] = ..., at_revision: _Optional[int] = ...) -> None: ...

class ZSetScoreResult(_message.Message):
    __slots__ = ["present", "scores"]
    PRESENT_FIELD_NUMBER: _ClassVar[int]
    SCORES_FIELD_NUMBER: _ClassVar[int]
    present: _containers.RepeatedScalarFieldContainer[bool]
    scores: _containers.RepeatedScalarFieldContainer[float]
    def __init__(self, present: _Optional[_Iterable[bool]] = ..., scores: _Optional[_Iterable[float]] = ...) -> None: ...

class ZSetSpan(_message.Message):
    __slots__ = ["members", "ranks", "scores"]
    class Ranks(_message.Message):
        __slots__ = ["first", "last"]
        FIRST_FIELD_NUMBER: _ClassVar[int]
        LAST_FIELD_NUMBER: _ClassVar[int]
        first: int
        last: int
        def __init__(self, first: _Optional[int] = ..., last: _Optional[int] = ...) -> None: ...
    class Scores(_message.Message):
        __slots__ = ["max", "min"]
        MAX_FIELD_NUMBER: _ClassVar[int]
        MIN_FIELD_NUMBER: _ClassVar[int]
        max: ScoreBound
        min: ScoreBound
        def __init__(self, min: _Optional[_Union[ScoreBound, _Mapping]] = ..., max: _Optional[_Union[ScoreBound, _Mapping]] = ...) -> None: ...
    MEMBERS_FIELD_NUMBER: _ClassVar[int]
    RANKS_FIELD_NUMBER: _ClassVar[int]
    SCORES_FIELD_NUMBER: _ClassVar[int]
    members: KeyRange
    ranks: ZSetSpan.Ranks
    scores: ZSetSpan.Scores
    def __init__(self, ranks: _Optional[_Union[ZSetSpan.Ranks, _Mapping]] = ..., scores: _Optional[_Union[ZSetSpan.Scores, _Mapping]] = ..., members: _Optional[_Union[KeyRange, _Mapping]] = ...) -> None: ...

class Code(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class HllFault(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class Missing(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class Type(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class RangeOrder(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class ListEnd(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class Combination(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class Aggregate(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class StreamReferences(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class StreamFrom(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class StreamDetail(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class GroupAction(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class BitAction(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class BitOverflow(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class BitOperator(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class GeoOrder(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class Comparison(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class EventKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class SubscriberKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class AuthMode(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class ScriptKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class ShardMode(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class SlotState(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class MoveOutcome(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []
