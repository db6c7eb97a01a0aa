-- Keeps a namespace's costly work, such as regular expressions and password hashes, from delaying other hosts. After
-- such work, the next of that account waits until the thread has had four times as long for everything else.
local request = require("request")

local M = {}

local REST_FACTOR = 5
local WAIT_MS_MAX = 5000

local busy_until_ms = {}

local function now_ms()
    local now = core.now()
    return now.sec * 1000 + now.usec / 1000
end

---@param account string
function M.await(account)
    local waited_ms = 0
    while busy_until_ms[account] do
        local left_ms = math.ceil(busy_until_ms[account] - now_ms())
        if left_ms <= 0 or left_ms > 2 * WAIT_MS_MAX then -- the second case is a clock that was set back
            busy_until_ms[account] = nil
        elseif waited_ms + left_ms > WAIT_MS_MAX then
            request.stop(503, "this namespace has used up its share of the proxy's time")
        else
            core.msleep(left_ms)
            waited_ms = waited_ms + left_ms
        end
    end
end

---@param account string
---@param cost_ms number
function M.charge(account, cost_ms)
    busy_until_ms[account] = now_ms() + math.min(cost_ms * REST_FACTOR, WAIT_MS_MAX)
end

return M
