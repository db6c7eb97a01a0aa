-- Sends a buffered request to the next proxy, and passes the response on as it arrives.
--
-- A socket of HAProxy's Lua cannot do that alone. It waits for as many bytes as it is asked for, and it never reads
-- again once its buffer has been full. So the connection passes a filter, which may run on another thread. Two process
-- variables count the response's bytes that the filter has offered, and those that the socket has taken.
--
-- After a reload the filter runs in the successor, and the socket exchanges the two counts with that process.
local request = require("request")
local successor = require("successor")

local M = {}

local ADDRESS = os.getenv("KEELSON_PACED")
local WINDOW_BYTES = tonumber(os.getenv("KEELSON_WINDOW_BYTES"))
local READ_BYTES = tonumber(os.getenv("KEELSON_READ_BYTES")) -- HAProxy reads no more while a filter holds these
local OFFERED, TAKEN = "proc.offered.", "proc.taken."
local ID_BYTES = 32
local NEVER_S = 24 * 86400 -- the rule's backend has the real timeout
local PAUSE_MS_MAX = 50

local function begin_counts(txn, id)
    txn:set_var(OFFERED .. id, 0)
    txn:set_var(TAKEN .. id, 0)
end

-- The socket ------------------------------------------------------------------------------------------------------

---@param id string of ID_BYTES letters and digits
function M.open(applet, id)
    begin_counts(applet, id)

    local socket = core.tcp()
    socket:settimeout(NEVER_S)
    assert(socket:connect(ADDRESS))
    socket:send(id)
    return { applet = applet, id = id, socket = socket, taken = 0 }
end

--- Bytes that were not offered here come from another process. Once that has no count, they are read one by one.
local function available(relay)
    local offered = relay.applet:get_var(OFFERED .. relay.id)
    if offered < relay.taken and not relay.is_uncounted then
        offered = tonumber(successor.look_up("relays", relay.id .. relay.taken) or "")
        relay.is_uncounted = not offered
    end
    return (offered or 0) - relay.taken
end

--- Waits for at least one byte. False: the response has ended.
local function pass_on(relay)
    local piece = relay.socket:receive(math.max(available(relay), 1))
    if not piece then
        return false
    end

    relay.taken = relay.taken + #piece
    relay.applet:set_var(TAKEN .. relay.id, relay.taken)
    relay.applet:send(piece)
    return true
end

--- An early response comes first, because its pod may not read until it has written. False: the pod takes no more.
---@param piece string
function M.send(relay, piece)
    while available(relay) > 0 and pass_on(relay) do
        core.msleep(2) -- the filter may hold more
    end
    return (relay.socket:send(piece) or -1) > 0
end

function M.finish(relay)
    repeat
        local is_open = pass_on(relay)
    until not is_open
    relay.socket:close()
end

---@param id string
function M.forget(txn, id)
    txn:unset_var(TAKEN .. id)
    txn:unset_var(OFFERED .. id)
end

-- The filter ------------------------------------------------------------------------------------------------------

core.register_action("exchange_counts", { "http-req" }, function(txn)
    local query = txn.f:query()
    local id, taken = query:sub(1, ID_BYTES), tonumber(query:sub(ID_BYTES + 1))

    txn:set_var(TAKEN .. id, taken, true) -- only if it still exists
    txn:set_var("txn.offered", txn:get_var(OFFERED .. id) or "none")
end)

local Pace = { id = "pace", flags = 0 }
Pace.__index = Pace

function Pace.new()
    return setmetatable({ connection = "", offered = 0, stalls = 0 }, Pace)
end

function Pace:start_analyze(_, channel)
    filter.register_data_filter(self, channel)
end

local function read_id(self, txn, channel)
    if self.connection == "" and channel:input() < ID_BYTES then
        return 0
    elseif self.connection == "" then
        self.connection = channel:data(0, ID_BYTES)
        channel:remove(0, ID_BYTES)

        self.is_remote = not txn:get_var(TAKEN .. self.connection)
        if self.is_remote then
            begin_counts(txn, self.connection)
        end
    end
    return channel:input()
end

--- HAProxy would then drop what the filter holds. The socket's buffer has space for that beyond the window.
local function is_closed(channel)
    return not channel:may_recv() and channel:input() < READ_BYTES
end

--- Nothing reports that the socket has taken bytes, so a timer polls while the filter holds any. It cannot be stopped.
local function offer(self, txn, channel)
    local taken, held = txn:get_var(TAKEN .. self.connection), channel:input()
    if not taken then -- the client has left, and HAProxy would discard the response without telling the pod
        error("abandoned", 0)
    end

    local size = held
    local is_unreachable = self.is_remote and request.is_true(txn.f:stopping())
    if not is_unreachable and not is_closed(channel) then
        size = math.min(held, taken + WINDOW_BYTES - self.offered)
    end

    self.offered = self.offered + size
    txn:set_var(OFFERED .. self.connection, self.offered, true) -- only if it still exists

    self.stalls = size > 0 and 0 or self.stalls + 1
    filter.wake_time(size < held and math.min(1 + self.stalls // 8, PAUSE_MS_MAX) or NEVER_S * 1000)
    return size
end

function Pace:tcp_payload(txn, channel)
    if channel:is_resp() then
        return self.connection == "" and 0 or offer(self, txn, channel)
    end
    return read_id(self, txn, channel)
end

function Pace:end_analyze(txn, channel)
    if self.is_remote and channel:is_resp() then
        M.forget(txn, self.connection)
    end
    filter.wake_time(NEVER_S * 1000)
end

core.register_filter("pace", Pace, function(pace)
    return pace
end)

return M
