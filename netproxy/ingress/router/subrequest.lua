-- Sends requests of our own, for external authentication and mirrors. They pass through an internal frontend, so that
-- HAProxy does the name resolution, TLS and load balancing, and refuses the node's own addresses.
local request = require("request")

local M = {}

local ADDRESS = os.getenv("KEELSON_SUBREQUESTS")
local SECRET = os.getenv("KEELSON_SECRET")
local DEPTH_MAX = 3 -- a URL may lead back to the same rule
local TIMEOUT_S = 65

local not_copied = {
    connection = true,
    ["content-length"] = true,
    expect = true,
    ["keep-alive"] = true,
    te = true,
    ["transfer-encoding"] = true,
    upgrade = true,
    ["x-keelson-to"] = true,
}

--- Returns the destination, the authority and the URI. `service` is the backend of a name within the cluster.
---@param of {url: string, service: string?, external_name: string?}
function M.parse_url(r, of)
    local scheme, authority, uri = request.expand(r, of.url):match("^(https?)://([^/?#]+)([^#]*)")
    local host, port = (authority or ""):match("^([%w._-]+):?(%d*)$")
    if not host then
        host, port = (authority or ""):match("^%[([%x:.]+)%]:?(%d*)$")
    end
    if not host or uri:find("[%c ]") then
        return nil
    end
    local is_tls = scheme == "https"
    return {
        backend = of.service or (is_tls and "outside-tls" or "outside"),
        host = of.external_name or host,
        port = port ~= "" and port or is_tls and 443 or 80,
    },
        authority,
        uri:sub(1, 1) == "/" and uri or "/" .. uri
end

local function head_of(message, depth)
    local to, lines = message.to, { ("%s %s HTTP/1.1"):format(message.method, message.uri) }
    message.set["x-keelson-depth"] = depth + 1

    local is_set = {}
    for name in pairs(message.set) do
        is_set[request.canonical(name)] = true
    end
    for name, values in pairs(message.headers) do
        for i = 0, (not_copied[name] or is_set[request.canonical(name)]) and -1 or #values do
            lines[#lines + 1] = name .. ": " .. values[i]
        end
    end
    for name, value in pairs(message.set) do
        lines[#lines + 1] = value ~= "" and not not_copied[name] and name .. ": " .. value or nil
    end
    lines[#lines + 1] = ("x-keelson-to: %s|%s|%s|%s"):format(SECRET, to.backend, to.host or "", to.port or "")
    if message.body ~= "" or (message.method ~= "GET" and message.method ~= "HEAD") then
        lines[#lines + 1] = "content-length: " .. #message.body
    end
    return table.concat(lines, "\r\n") .. "\r\n\r\n"
end

--- Returns the socket, which the caller closes, or nil. `set` replaces `headers`, and an empty value omits one.
---@param message {to: table, method: string, uri: string, headers: table, set: table, body: string}
function M.send(r, message)
    local depth = math.tointeger(tonumber(request.header(r, "x-keelson-depth")) or 0) or 0
    if depth >= DEPTH_MAX then
        return nil
    end
    local socket = core.tcp()
    socket:settimeout(TIMEOUT_S)
    if socket:connect(ADDRESS) and socket:send(head_of(message, math.max(depth, 0)) .. message.body) then
        return socket
    end
    socket:close()
end

--- Returns the status and the headers, as lists by name. The body is not read.
function M.receive(socket)
    local status, headers
    repeat
        status, headers = tonumber((socket:receive("*l") or ""):match("^HTTP/%S+ (%d+)")), {}
        local line = status and socket:receive("*l")
        while line and line ~= "" do
            local name, value = line:match("^([^:]+):%s*(.*)")
            headers[name:lower()] = headers[name:lower()] or {}
            table.insert(headers[name:lower()], value)
            line = socket:receive("*l")
        end
        status = line and status
    until not status or status >= 200
    socket:close()
    return status, headers
end

return M
