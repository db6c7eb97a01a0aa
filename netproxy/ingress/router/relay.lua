-- Sends a buffered request to the next proxy, and passes the response on as it arrives.
--
-- A socket of HAProxy's Lua cannot do that alone. It waits for as many bytes as it is asked for, and it never reads
-- again once its buffer has been full. So the connection passes a filter, which may run on another thread. Two process
-- variables count the response's bytes that the filter has offered, and those that the socket has taken.
local M = {}

local ADDRESS = os.getenv("KEELSON_PACED")
local WINDOW_BYTES = tonumber(os.getenv("KEELSON_WINDOW_BYTES"))
local READ_BYTES = tonumber(os.getenv("KEELSON_READ_BYTES")) -- HAProxy reads no more while a filter holds these
local OFFERED, TAKEN = "proc.offered.", "proc.taken."
local ID_BYTES = 32
local NEVER_S = 24 * 86400 -- the rule's backend has the real timeout
local PAUSE_MS_MAX = 50

-- The socket ------------------------------------------------------------------------------------------------------

---@param id string of ID_BYTES letters and digits
function M.open(applet, id)
    applet:set_var(OFFERED .. id, 0)
    applet:set_var(TAKEN .. id, 0)

    local socket = core.tcp()
    socket:settimeout(NEVER_S)
    assert(socket:connect(ADDRESS))
    socket:send(id)
    return { applet = applet, id = id, socket = socket, taken = 0 }
end

local function available(relay)
    return relay.applet:get_var(OFFERED .. relay.id) - relay.taken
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

local Pace = { id = "pace", flags = 0 }
Pace.__index = Pace

function Pace.new()
    return setmetatable({ connection = "", offered = 0, stalls = 0 }, Pace)
end

function Pace:start_analyze(_, channel)
    filter.register_data_filter(self, channel)
end

local function read_id(self, channel)
    if self.connection == "" and channel:input() < ID_BYTES then
        return 0
    elseif self.connection == "" then
        self.connection = channel:data(0, ID_BYTES)
        channel:remove(0, ID_BYTES)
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
    local size = held
    if taken and not is_closed(channel) then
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
        return offer(self, txn, channel)
    end
    return read_id(self, channel)
end

function Pace.end_analyze()
    filter.wake_time(NEVER_S * 1000)
end

core.register_filter("pace", Pace, function(pace)
    return pace
end)

return M
