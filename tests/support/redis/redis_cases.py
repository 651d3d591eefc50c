"""The largest and slowest arguments for each command of Redis.

A line is a command; its first words name its row of the table. These words stand for others:

@NAME       a key that has many elements; it is restored after a write
<A,B>       these words, as often as a request can have them; # is a running number
BIG, KEY    the longest value, and the longest key
SLOW        the pattern that takes longest to match; SET: one huge set; SETS: many sets
PAYLOAD     what DUMP gives of a large sorted set; LIBRARY, LIBRARIES: the same for functions
SCRIPT, SHA a script that reads and writes much, and its digest

A line that begins with ! is refused at every size.
"""

CASES = """
!acl x
acl cat read
acl deluser <u#> default
acl dryrun default del <k#>
acl genpass 4096
acl getuser default
acl list
!acl load
acl log
acl save
acl setuser u <~k#>
acl setuser u <+@all,-@read>
acl users
acl whoami
append new BIG
asking
!auth <KEY>
bgrewriteaof
bgsave
bitcount @string
bitfield @string <incrby,u8,#,1>
bitfield_ro @string <get,u8,#>
bitop xor new <@string>
bitop one new <@string>
bitop xor new <@pages>
bitpos @pages 0
bitpos @zeros 1
blmove @list new left right 1
blmpop 1 1 @list left count 99000
blpop <k#> @list 1
brpop <k#> @list 1
brpoplpush @list new 1
bzmpop 1 1 @zset min count 99000
bzpopmax <k#> @zset 1
bzpopmin <k#> @zset 1
!client x
!client caching yes
client capa <c#>
client getname
client getredir
client id
client info
client kill <addr,a:#>
client list id <1#>
client no-evict on
client no-touch on
client pause 0
client reply on
client setinfo lib-name KEY
client setname KEY
client tracking on bcast <prefix,k#:>
client trackinginfo
client unblock 1
client unpause
!cluster x
!cluster addslots <#>
!cluster addslotsrange <#,#>
!cluster bumpepoch
cluster count-failure-reports BIG
cluster countkeysinslot 1
!cluster delslots <#>
!cluster delslotsrange <#,#>
!cluster failover
!cluster flushslots
!cluster forget BIG
cluster getkeysinslot 1 99000
cluster info
cluster keyslot BIG
cluster links
!cluster meet BIG 1
cluster myid
cluster myshardid
cluster nodes
!cluster replicas BIG
!cluster replicate BIG
!cluster reset
!cluster saveconfig
!cluster set-config-epoch 1
!cluster setslot 1 stable
cluster shards
!cluster slaves BIG
cluster slots
command
command count
command docs
command docs <cluster>
command getkeys del <k#>
command getkeysandflags del <k#>
command info <cluster>
command list filterby pattern SLOW
command list filterby pattern SET
!config x
config get <*#>
config get SET
config get notify-keyspace-events <*#>
config resetstat
config rewrite
config set <timeout,0>
copy @zset new replace
dbsize
!debug sleep 1
decr KEY
decrby KEY 1
del <k#>
del @zset
!discard
dump @json
dump @zset
dump @stream
echo BIG
eval SCRIPT 1 @zset <#>
eval SCRIPT 1 @zset
eval MATCHER 1 @wide SLOW
eval LONG_SCRIPT 0
eval_ro SCRIPT 1 @zset
evalsha SHA 1 @zset
evalsha_ro SHA 1 @zset
!exec
exists <k#>
expire @zset 1000
expireat @zset 1
expiretime @zset
!failover
fcall f 1 @zset <#>
fcall_ro f 1 @zset
flushall
flushdb
!function x
function delete other
function dump
function flush
!function kill
function list withcode libraryname SET
function load replace LIBRARY
function restore LIBRARIES replace
function stats
geoadd new <1.#,2.#,m#>
geodist @geo m0 m1
geohash @geo <m#>
geopos @geo <m#>
georadius @geo 1 2 900 km withcoord withdist asc
georadius_ro @geo 1 2 900 km withcoord withdist asc
georadiusbymember @geo m0 900 km storedist new
georadiusbymember_ro @geo m0 900 km withcoord withdist asc
geosearch @geo frommember m0 bybox 900 900 km withcoord withdist asc
geosearchstore new @geo frommember m0 bybox 900 900 km asc
get @string
getbit @string 1
getdel @string
cl.throttle limiter 1 1 1
delex @string ifeq BIG
digest @string
delifeq @string BIG
getex @string ex 1000
getrange @string 0 -1
getset @string BIG
hdel @hash <m#>
hgetdel @hash fields COUNT <m#>
hgetex @hash ex 1000 fields COUNT <m#>
hsetex new ex 1000 fields 1 m BIG
hello 3 <setname,n>
hexists @hash BIG
hexpire @hash 1000 fields COUNT <m#>
hexpireat @hash 1 fields COUNT <m#>
hexpiretime @hash fields COUNT <m#>
hget @hash m0
hgetall @hash
hincrby @hash m0 1
hincrbyfloat @hash m0 1e-4000
hkeys @hash
hlen @hash
hmget @hash <m#>
hmset new <m#,#>
hpersist @hash fields COUNT <m#>
hpexpire @hash 1000000 fields COUNT <m#>
hpexpireat @hash 1 fields COUNT <m#>
hpexpiretime @hash fields COUNT <m#>
hpttl @hash fields COUNT <m#>
hrandfield @hash -99000 withvalues
hscan @hash 0 match SLOW count 99000
hset new <m#,#>
hsetnx @hash m BIG
hstrlen @hash m0
httl @hash fields COUNT <m#>
hvals @hash
incr KEY
incrby KEY 1
incrbyfloat new 1e4000
info everything
info <s#>
json.arrappend @json $ <#>
json.arrindex @json $ 0
json.arrinsert @json $ 0 <#>
json.arrlen @json $..*
json.arrpop @json $..a
json.arrtrim @json $..a 1 1
json.clear @json $..*
!json.debug x
json.debug memory @json $..*
json.del @json $..n
json.forget @json $[?(@.n>0)]
json.get @json <$[#]>
json.get @json $..*
json.merge @json $[*] {"n":null}
json.mget <@json> $..n
json.mset <@json,$[#].n,#>
json.numincrby @json $..n 1e-300
json.nummultby @json $..n 0.1
json.objkeys @json $..*
json.objlen @json $..*
json.resp @json
json.set @json $..n 1
json.strappend @json $..s "x"
json.strlen @json $..s
json.toggle @json $..a[0]
json.type @json $..*
keys SLOW
keys *
lastsave
!latency x
latency doctor
latency graph command
latency histogram <cluster>
latency history command
latency latest
latency reset <command>
lcs @text @text idx withmatchlen
lindex @list 9999
linsert @list before none BIG
llen @list
lmove @list new left right
lmpop 1 @list left count 99000
lolwut
lpop @list 99000
lpos @list none count 0
lpush new <#>
lpushx @list <#>
lrange @list 0 -1
lrem @list 0 m1
lset @list 9999 BIG
ltrim @list 1 1
!memory x
memory doctor
memory malloc-stats
memory purge
memory stats
memory usage @zset
mget <k#>
mget <@string>
!migrate h 1 k 0 1
!module x
module list
monitor
move @zset 2
mset <n#,#>
msetex COUNT <n#,#> nx ex 100
msetnx <x#,#>
multi
!object x
object encoding @zset
object freq @zset
object idletime @zset
object refcount @zset
persist @zset
pexpire @zset 1000000
pexpireat @zset 1
pexpiretime @zset
pfadd new <#>
pfcount <@hll>
pfmerge new <@hll>
ping BIG
psetex new 1000000 BIG
psubscribe <*[a-z]#>
psubscribe <SETS>
!psync ? -1
pttl @zset
publish KEY BIG
publish KEY m
!pubsub x
pubsub channels SLOW
pubsub numpat
pubsub numsub <c#>
pubsub shardchannels SLOW
pubsub shardnumsub <c#>
punsubscribe <c#>
quit
randomkey
readonly
readwrite
rename @zset new
renamenx @zset new
!replconf <a,b>
!replicaof h 1
reset
restore new 0 PAYLOAD replace
restore-asking new 0 PAYLOAD replace
role
rpop @list 99000
rpoplpush @list new
rpush new <#>
rpushx @list <#>
sadd new <#>
save
scan 0 match SLOW count 99000
scard @set
!script x
script debug no
script exists <SHA>
script flush
!script kill
script load LONG_SCRIPT
sdiff @set <none#>
sdiffstore new @set none
select 1
!sentinel x
sentinel ckquorum KEY
sentinel get-master-addr-by-name KEY
sentinel info-cache <#>
sentinel master KEY
sentinel masters
sentinel myid
sentinel replicas KEY
sentinel sentinels KEY
sentinel slaves KEY
set @zset BIG
set new v <get>
setbit new 8000000 1
setex new 1000 BIG
setnx new BIG
setrange @string 0 BIG
!shutdown abort
sinter <@set>
sintercard 2 @set @set
sinterstore new @set @set
sismember @set BIG
!slaveof h 1
!commandlog x
commandlog get -1 large-request
commandlog len slow
commandlog reset slow
!slowlog x
slowlog get -1
slowlog len
slowlog reset
smembers @set
smismember @set <m#>
smove @set new m0
sort @list by k* get k* alpha store new
sort_ro @list alpha
sort_ro @list alpha <get,k*>
spop @set 9000
spublish KEY BIG
srandmember @set -99000
srem @set <m#>
sscan @wide 0 match SLOW
ssubscribe <c#>
strlen @string
subscribe <c#>
substr @string 0 -1
sunion <@set>
sunionstore new @set none
sunsubscribe <c#>
swapdb 0 1
!sync
time
touch <k#>
ttl @zset
type @zset
unlink <k#>
unsubscribe <c#>
unwatch
wait 0 1
waitaof 0 0 1
watch <k#>
xack @stream g <1-#>
xadd new * <f#,#>
xadd @stream maxlen 1 * f v
xautoclaim @stream g other 0 0 count 9000
xclaim @stream g other 0 <1-#>
xdel @stream <1-#>
xdelex @stream delref ids COUNT <1-#>
xackdel @stream g acked ids COUNT <1-#>
!xgroup x
xgroup create @stream other 0
xgroup createconsumer @stream g other
xgroup delconsumer @stream g c
xgroup destroy @stream g
xgroup setid @stream g 0
!xinfo x
xinfo consumers @stream g
xinfo groups @stream
xinfo stream @stream full count 0
xlen @stream
xpending @stream g - + 99000
xrange @stream - +
xread streams <@stream> <0>
xreadgroup group g c streams @stream 0
xrevrange @stream + -
xsetid @stream 9-0
xtrim @stream maxlen 1
xtrim @stream maxlen 1 delref
zadd new <0.#e-300,m#>
zcard @zset
zcount @zset -inf inf
zdiff 2 @zset none withscores
zdiffstore new 2 @zset none
zincrby @zset 0.1 m0
zinter 2 @zset @zset withscores
zintercard 2 @zset @zset
zinterstore new 2 @zset @zset
zlexcount @zset - +
zmpop 1 @zset min count 99000
zmscore @zset <m#>
zpopmax @zset 99000
zpopmin @zset 99000
zrandmember @zset -99000 withscores
zrange @zset 0 -1 withscores
zrangebylex @zset - +
zrangebyscore @zset -inf inf withscores
zrangestore new @zset 0 -1
zrank @zset m0
zrem @zset <m#>
zremrangebylex @zset - +
zremrangebyrank @zset 1 -1
zremrangebyscore @zset -inf inf
zrevrange @zset 0 -1 withscores
zrevrangebylex @zset + -
zrevrangebyscore @zset inf -inf withscores
zrevrank @zset m0
zscan @zset 0 match m* count 99000
zscore @zset m0
zunion COUNT <@zset> withscores
zunionstore new COUNT <none#> weights <0.#>
""".strip().splitlines()
