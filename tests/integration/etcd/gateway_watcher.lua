-- A client of etcd's JSON gateway for nginx. Like APISIX, it reads a prefix and then watches it.
-- It keeps revisions as Lua numbers, which cjson prints with 14 digits, and lease ids as text.
local cjson = require("cjson")

local M = { values = {}, reads = 0 }
local PREFIX, PREFIX_END = ngx.encode_base64("/routes/"), ngx.encode_base64("/routes0")
local RETRY_S = 0.05

-- Returns a function that gives the next JSON object of the answer.
local function post(path, body)
    local socket, text = ngx.socket.tcp(), cjson.encode(body)

    assert(socket:connect(M.host, M.port))
    assert(socket:send(("POST /v3%s HTTP/1.1\r\nHost: etcd\r\nContent-Length: %d\r\n\r\n%s")
                       :format(path, #text, text)))
    local head = assert(socket:receiveuntil("\r\n\r\n")()):lower()
    local length = head:match("content%-length: (%d+)")

    if not head:find("^http/1.1 200") then
        M.refusal = head:match("^[^\r]*") .. " for " .. text
        error(M.refusal)
    end
    return function()
        local data = assert(socket:receive(tonumber(length)
                                           or tonumber(assert(socket:receive()), 16) + 2))

        return cjson.decode(data)
    end, socket
end

local function call(path, body)
    local next_object, socket = post(path, body)
    local answer = next_object()

    socket:close()
    return answer
end

local function note(values, kv)
    values[ngx.decode_base64(kv.key)] = kv.value and ngx.decode_base64(kv.value)
end

local function read_all()
    local answer, values = call("/kv/range", { key = PREFIX, range_end = PREFIX_END }), {}

    for _, kv in ipairs(answer.kvs or {}) do
        note(values, kv)
    end
    M.values, M.reads = values, M.reads + 1
    return tonumber(answer.header.revision)
end

local function watch()
    M.revision = M.revision or read_all() + 1
    local next_object, socket = post("/watch", {
        create_request = { key = PREFIX, range_end = PREFIX_END, start_revision = M.revision },
    })

    while true do
        local result = assert(next_object().result)

        if result.compact_revision then
            read_all()
            M.revision = tonumber(result.compact_revision)
            return socket:close()
        end
        for _, event in ipairs(result.events or {}) do
            note(M.values, event.kv)
            M.revision = tonumber(result.header.revision) + 1
        end
    end
end

function M.start(host, port)
    M.host, M.port = host, port
    ngx.timer.at(0, function()
        while not ngx.worker.exiting() do
            if not pcall(watch) then
                ngx.sleep(RETRY_S)
            end
        end
    end)
end

function M.report()
    ngx.say(cjson.encode({ values = M.values, reads = M.reads, refusal = M.refusal }))
end

-- Changes a key if it is unchanged since it was read, and gives it a lease.
function M.update(name, value)
    local key, lease = ngx.encode_base64(name), call("/lease/grant", { TTL = 600 }).ID
    local read = tonumber(call("/kv/range", { key = key }).kvs[1].mod_revision)
    local answer = call("/kv/txn", {
        compare = { { key = key, target = "MOD", mod_revision = read } },
        success = { { request_put = { key = key, value = ngx.encode_base64(value),
                                      lease = lease } } },
    })

    assert(answer.succeeded)
    assert(call("/lease/keepalive", { ID = lease }).result.TTL == "600")
end

return M
