-- One request: its facts, which are fetched when they are first needed, and nginx's variables for them.
local M = {}

local trusted_proxies = {}
for network in (os.getenv("KEELSON_PROXIES") or ""):gmatch("[^,]+") do
    trusted_proxies[#trusted_proxies + 1] = core.parse_addr(network)
end
M.has_proxies = #trusted_proxies > 0

--- Ends the request with a response of our own. The action's wrapper catches it.
---@param status integer
---@param text string?
---@param headers string[][]?
function M.stop(status, text, headers)
    error({ status = status, text = text, headers = headers })
end

--- HAProxy passes a boolean as a number before version 3.1.
function M.is_true(sample)
    return sample == 1 or sample == true
end

local function to_percent(c)
    return ("%%%02X"):format(c:byte())
end

local function from_percent(digits)
    return string.char(tonumber(digits, 16))
end

---@param text string
function M.decode(text)
    return (text:gsub("%%(%x%x)", from_percent))
end

---@param text string
function M.encode_path(text)
    return (text:gsub('[%c\128-\255 "#%%<>?\\^`{|}]', to_percent))
end

---@param text string
function M.encode_argument(text)
    return (M.encode_path(text):gsub("[&+;]", to_percent))
end

---@param text string
function M.encode_component(text)
    return (text:gsub("[^%w_.~-]", to_percent))
end

--- Decodes the path, merges slashes and resolves dot segments. False: it is invalid. The second result tells whether it
--- had dot segments.
---@param path string
local function normalize(path)
    if not path:find("%", 1, true) and not path:find("/[/.]") then
        return path, false
    end
    if path:gsub("%%%x%x", ""):find("%", 1, true) or path:find("%00", 1, true) then
        return false, true
    end
    local segments, has_dots, last = {}, false, nil
    for segment in M.decode(path):gmatch("/+([^/]*)") do
        last = segment
        has_dots = has_dots or segment == "." or segment == ".."
        if segment == ".." and table.remove(segments) == nil then
            return false, true
        elseif segment ~= "." and segment ~= ".." then
            segments[#segments + 1] = segment
        end
    end
    if last == "." or last == ".." then
        segments[#segments + 1] = ""
    end
    return "/" .. table.concat(segments, "/"), has_dots
end

--- `networks` holds texts, which are replaced by parsed networks.
---@param address string
function M.is_in(address, networks)
    local parsed = core.parse_addr(address)
    for i, network in ipairs(parsed and networks or {}) do
        if type(network) == "string" then
            network = core.parse_addr(network)
            networks[i] = network
        end
        if core.match_addr(parsed, network) then
            return true
        end
    end
    return false
end

--- The last value of a header, or nil.
---@param name string in lower case
function M.header(r, name)
    local values = r.headers[name]
    return values and values[#values]
end

---@param name string
function M.cookie(r, name)
    local lines = r.headers.cookie or {}
    for i = 0, #lines do
        for pair in (lines[i] or ""):gmatch("[^; ][^;]*") do
            if pair:sub(1, #name + 1) == name .. "=" then
                return pair:sub(#name + 2)
            end
        end
    end
end

--- The first value of a query parameter as it was sent, or nil.
---@param name string
function M.parameter(r, name)
    for pair in r.query:gmatch("[^&]+") do
        if pair:sub(1, #name + 1) == name .. "=" then
            return pair:sub(#name + 2)
        end
    end
end

--- Applications that get headers as variables cannot tell "-" from "_", and some not from other punctuation.
---@param name string in lower case
function M.canonical(name)
    return (name:gsub("%W", "-"))
end

local function without_mapping(address)
    local mapped = address:match("^[0:]+:[fF][fF][fF][fF]:(.*)") or ""
    local high, low = mapped:match("^(%x+):(%x+)$")
    if high then
        return ("%d.%d.%d.%d"):format(string.pack(">I2I2", tonumber(high, 16), tonumber(low, 16)):byte(1, 4))
    end
    return mapped:match("^%d+%..*") or address
end

--- The address in an item of X-Forwarded-For, which may have brackets, a zone and a port. Otherwise nil.
local function address_of(item)
    local text = item:match("^%[(.*)%]:?%d*$") or item:match("^([%d.]+):%d+$") or item
    text = text:match("^[^%%]*")
    return text:find("^[%x:.]+$") and core.parse_addr(text) and without_mapping(text) or nil
end

local facts = {}

function facts.path(r)
    return r.txn.f:path() or ""
end

--- HAProxy finds no path in the targets "*/../admin" and "http://host", but applications do.
local function normalize_pathless(target)
    if target == "*" then
        return "", false
    end
    return target:find("^%a+://[^/]+$") and "/" or false, false
end

function facts.normal_path(r)
    local path, has_dots = normalize(r.path)
    if path == "" and r.is_http then
        path, has_dots = normalize_pathless(r.txn.f:url() or "")
    end
    r.has_dots = has_dots
    return path
end

function facts.uri(r)
    return r.txn.f:pathq() or ""
end

function facts.query(r)
    return r.uri:match("%?(.*)") or ""
end

function facts.method(r)
    return r.txn.f:method()
end

function facts.headers(r)
    return r.txn.http:req_get_headers()
end

function facts.authority(r)
    return r.txn.f:req_fhdr("host") or r.host
end

function facts.is_tls(r)
    return M.is_true(r.txn.f:ssl_fc())
end

--- The configuration has replaced this header, unless a trusted proxy sent it.
function facts.scheme(r)
    return r.txn.f:req_hdr("x-forwarded-proto") == "http" and "http" or "https"
end

function facts.is_replaced(r)
    return M.is_true(r.txn.f:stopping())
end

function facts.port(r)
    return tonumber(r.txn:get_var("txn.port"))
end

--- Canonical name → itself and its other spellings, if the client has sent any.
function facts.spellings(r)
    local all, names = {}, r.txn.f:req_hdr_names()
    if names and names:find("^[a-z0-9,-]*$") then -- the usual case needs no table of headers
        return all
    end

    for name in pairs(r.headers) do
        if not name:find("^[a-z0-9-]*$") then
            local key = M.canonical(name)
            all[key] = all[key] or { key }
            table.insert(all[key], name)
        end
    end
    return all
end

function facts.forwarded_for(r)
    local lines = r.headers["x-forwarded-for"]
    return lines and table.concat(lines, ", ", 0) or ""
end

--- The nearest address that is not a trusted proxy. HAProxy's own parser would let a client's quote hide the items that
--- follow it.
function facts.client(r)
    local address, items = without_mapping(r.txn.f:src() or ""), {}
    if r.is_http and r.txn:get_var("txn.proxied") then
        for item in r.forwarded_for:gmatch("[^,%s]+") do
            items[#items + 1] = item
        end
    end

    for i = #items, 1, -1 do
        local before = M.is_in(address, trusted_proxies) and address_of(items[i])
        if not before then
            break
        end
        address = before
    end
    return address
end

function facts.id(r)
    return r.txn.f:req_fhdr("x-request-id") or (r.txn.f:uuid():gsub("-", ""))
end

local lazy = {
    __index = function(r, name)
        local compute = facts[name]
        if compute then
            local value = compute(r)
            r[name] = value
            return value
        end
    end,
}

---@param host string
---@param is_http boolean
function M.new(txn, host, is_http)
    return setmetatable({ txn = txn, host = host, is_http = is_http }, lazy)
end

--- common/kube/ingress_nginx.c accepts exactly these variables.
local fact_of_variable = {
    args = "query",
    best_http_host = "authority",
    binary_remote_addr = "client",
    host = "host",
    http_host = "authority",
    pass_access_scheme = "scheme",
    query_string = "query",
    remote_addr = "client",
    req_id = "id",
    request_id = "id",
    request_method = "method",
    request_uri = "uri",
    scheme = "scheme",
    server_name = "host",
    server_port = "port",
}

local function variable(r, name)
    local family, rest = name:match("^(%l+)_(.+)")
    if fact_of_variable[name] then
        return r[fact_of_variable[name]]
    elseif name == "uri" then
        return M.encode_path(r.normal_path or "")
    elseif name == "escaped_request_uri" then
        return M.encode_component(r.uri)
    elseif name == "is_args" then
        return r.query ~= "" and "?" or ""
    elseif family == "http" then
        return M.header(r, (rest:lower():gsub("_", "-")))
    elseif family == "cookie" then
        return M.cookie(r, rest)
    elseif family == "arg" then
        return M.parameter(r, rest)
    end
    return r.names and r.names[name]
end

--- Replaces $name, ${name} and $1 to $9. A capture is decoded text, so it is encoded again.
---@param template string
---@param encode (fun(text: string): string)?
function M.expand(r, template, encode)
    return (
        template:gsub("%$({?)([%w_]*)(}?)", function(opening, name, closing)
            local group, rest = name:match("^(%d)(.*)")
            local value = group and (encode or M.encode_path)(r.captures and r.captures[group + 1] or "") .. rest
                or variable(r, name)
            return (value or "") .. (opening == "" and closing or "")
        end)
    )
end

return M
