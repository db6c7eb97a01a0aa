-- Limits the size of a request's body. A streamed one of unknown length is counted while it passes, by a filter of the
-- backend "counted". Its pod may then have received the beginning of the request, but never its end.
local request = require("request")

local M = {}

---@param max integer
function M.limit(r, max)
    local declared = r.txn.f:req_hdr_val("content-length")
    if not declared then
        r.txn:set_var("txn.body_max", max)
    elseif declared > max then
        request.stop(413, "the request's body is too large")
    end
end

local Counter = { id = "count", flags = filter.FLT_CFG_FL_HTX }
Counter.__index = Counter

function Counter.new()
    return setmetatable({}, Counter)
end

--- The response passes the filter too. Otherwise HAProxy holds back its later parts while the request is open.
function Counter:http_headers(txn, message)
    self.left = self.left or txn:get_var("txn.body_max")
    filter.register_data_filter(self, message.channel)
end

--- Only an error stops the data. HAProxy responds to it with 400, which the configuration turns into 413.
function Counter:http_payload(txn, message)
    if message:is_resp() then
        return
    end
    self.left = self.left - #(message:body() or "")
    if self.left < 0 then
        txn:set_var("txn.too_large", true)
        error("too large", 0)
    end
end

core.register_filter("count", Counter, function(counter)
    return counter
end)

return M
