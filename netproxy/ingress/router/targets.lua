-- Chooses the backend of a rule: by weight, by a canary's conditions, or by a session's cookie.
local filters = require("filters")
local pattern = require("pattern")
local request = require("request")

local M = {}

local function by_weight(r, targets)
    if #targets == 1 then
        return targets[1]
    end
    local total = 0
    for _, target in ipairs(targets) do
        total = total + target.weight
    end
    local dice = r.txn.f:rand(total)
    for _, target in ipairs(targets) do
        dice = dice - target.weight
        if dice < 0 then
            return target
        end
    end
end

--- The cookie holds HAProxy's value for a server, and the tag of the backend that has it.
local function server_of(r, target)
    local server, tag = (target.cookie and request.cookie(r, target.cookie.name) or ""):match("^(%x+)|(%x+)$")
    return server and tag == target.cookie.tag and server
end

local function wants_canary(r, canary, main)
    if server_of(r, main) or server_of(r, canary.target) then
        return not server_of(r, main)
    end
    local header = canary.header and request.header(r, canary.header)
    if header and canary.value then
        if header == canary.value then
            return true
        end
    elseif header and canary.pattern then
        if pattern.match(canary.pattern, header) then
            return true
        end
    elseif header == "always" or header == "never" then
        return header == "always"
    end
    local cookie = canary.cookie and request.cookie(r, canary.cookie)
    if cookie == "always" or cookie == "never" then
        return cookie == "always"
    end
    return r.txn.f:rand(canary.total) < canary.weight
end

function M.choose(r, action)
    local target = by_weight(r, action.targets)
    return action.canary and wants_canary(r, action.canary, target) and action.canary.target or target
end

--- HAProxy knows one cookie by a fixed name. The configuration renames it in the response.
local function keep_session(r, target)
    local cookie, server = target.cookie, server_of(r, target)
    local expires = cookie.expires_s and os.date("!; Expires=%a, %d-%b-%y %H:%M:%S GMT", os.time() + cookie.expires_s)
    local secure = cookie.is_secure_with_tls and r.is_tls and "; Secure" or ""
    if server then
        filters.add_header(r, "cookie", "keelson.server=" .. server)
    end
    r.txn:set_var("txn.cookie_name", cookie.name)
    r.txn:set_var("txn.cookie_rest", "|" .. cookie.tag .. (expires or "") .. cookie.attributes .. secure)
end

--- Sets the backend last, because HAProxy continues with its rules after an error in Lua.
function M.aim(r, target)
    if target.hash and not target.cookie then
        r.txn:set_var("txn.hash", request.expand(r, target.hash))
    end
    if target.host then
        r.txn:set_var("txn.to_host", target.host)
        r.txn:set_var("txn.to_port", target.port)
        r.txn:set_var("txn.to_timeout", target.timeout_ms or 0)
    end
    r.txn:set_var("txn.backend", target.tls_backend and r.is_tls and target.tls_backend or target.backend)
end

function M.use(r, target)
    if target.status then
        request.stop(target.status, target.text)
    elseif target.cookie then
        keep_session(r, target)
    end
    if target.is_grpc then
        r.txn:set_var("txn.is_grpc", true)
    end
    if target.streams or r.policy.streams then
        r.txn:set_var("txn.streams", true)
    end
    if r.has_successor then -- only that process knows the current pods
        r.txn:set_var("txn.has_successor", true)
    end
    M.aim(r, target)
end

return M
