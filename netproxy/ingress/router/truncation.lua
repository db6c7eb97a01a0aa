-- Tells an HTTP/2 client that a response of unknown length has broken off. HAProxy 2.6 would end its stream like that
-- of a complete one, so only that version uses this filter. It has no call to reset a stream, but it does reset one
-- whose status it cannot encode. So the filter appends a response with such a status, which no client sees.
--
-- A callback costs CPU time, so a stream has none until the action "watch_end" asks for it. The filter does not see the
-- data, because that could leave a stream waiting for ever after its backend has closed.
local INVALID_STATUS = 99

local Truncation = { id = "truncation", flags = filter.FLT_CFG_FL_HTX }
Truncation.__index = Truncation

--- HAProxy runs `new` and the actions of a stream in the same coroutine.
local by_coroutine = setmetatable({}, { __mode = "k" })

function Truncation.new()
    local self = setmetatable({ end_analyze = false }, Truncation)
    by_coroutine[coroutine.running()] = self
    return self
end

--- A response has no version after its backend's error or timeout. If its end is in the buffer, it still arrives whole.
function Truncation:end_analyze(txn, channel)
    if channel:is_resp() and not txn.f:capture_res_ver() and not txn.http_res:eom() then
        self.end_analyze = false -- HAProxy would call it again after `done`
        txn:set_var("txn.is_cut", true)
        txn:done({ status = INVALID_STATUS })
    end
end

core.register_filter("truncation", Truncation, function(truncation)
    return truncation
end)

--- A body that ends with its connection may be whole even after an error.
core.register_action("watch_end", { "http-res" }, function(txn)
    local self = by_coroutine[coroutine.running()]
    if self and (txn.f:res_hdr("transfer-encoding") or txn.f:bc_http_major() == 2) then
        self.end_analyze = nil
    end
end)
