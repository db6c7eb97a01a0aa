-- The steps that change a request or its response. An annotation and a Gateway filter with the same meaning become the
-- same step. With `expands`, a step's texts may have nginx's variables.
local pattern = require("pattern")
local request = require("request")
local subrequest = require("subrequest")

local M = {}

local steps = {}

local function text_of(r, step, text)
    return step.expands and request.expand(r, text) or text
end

--- Notes a change of the response's headers.
---@param verb "set"|"add"|"remove"|"replace"|"add_if_good"
---@param name string in lower case
---@param value string|(fun(old: string): string)|nil
function M.edit_response(r, verb, name, value)
    r.edits = r.edits or {}
    r.edits[#r.edits + 1] = { verb, name, value }
end

--- HAProxy reports no error if its buffer has no space for a header.
local function expect_headers(r, name, count)
    if r.txn.f:req_fhdr_cnt(name) ~= count then
        request.stop(500, "the header " .. name .. " does not fit into the proxy's buffer")
    end
end

---@param name string
---@param value string
function M.add_header(r, name, value)
    local before = r.txn.f:req_fhdr_cnt(name)
    r.txn.http:req_add_header(name, value)
    expect_headers(r, name, before + 1)
end

--- An empty value removes the header.
---@param name string
---@param value string?
function M.set_header(r, name, value)
    if value and value ~= "" then
        r.txn.http:req_set_header(name, value)
        expect_headers(r, name, 1)
    else
        r.txn.http:req_del_header(name)
    end
end

--- nginx ignores a header whose name has other characters than letters, digits and hyphens.
---@param keeps_underscores boolean?
function M.remove_unusual_names(r, keeps_underscores)
    for _, names in pairs(r.spellings) do
        for i = 2, #names do
            if not keeps_underscores or names[i]:find("[^%w_-]") then
                r.txn.http:req_del_header(names[i])
                r.headers[names[i]] = nil
            end
        end
    end
end

--- Removes the client's headers that an application may take for this one.
---@param name string in lower case
function M.remove_other_spellings(r, name)
    local canonical = request.canonical(name)
    for _, other in ipairs(r.spellings[canonical] or { canonical }) do
        if other ~= name and r.headers[other] then
            r.txn.http:req_del_header(other)
            r.headers[other] = nil
        end
    end
end

--- A route that removes "Remote_User" or sets "X_Forwarded_Proto" keeps the usual header.
local function means_all_spellings(verb, name)
    local canonical = request.canonical(name)
    return name == canonical or (verb == "set" and not canonical:find("^x%-forwarded%-"))
end

function steps.request_headers(r, step)
    for _, verb in ipairs({ "set", "remove" }) do
        for _, header in ipairs(step[verb] or {}) do
            if means_all_spellings(verb, header.name) then
                M.remove_other_spellings(r, header.name)
            end
        end
    end

    for _, header in ipairs(step.set or {}) do
        M.set_header(r, header.name, text_of(r, step, header.value))
    end
    for _, header in ipairs(step.add or {}) do
        M.add_header(r, header.name, header.value)
    end
    for _, header in ipairs(step.remove or {}) do
        r.txn.http:req_del_header(header.name)
    end
end

function steps.response_headers(r, step)
    for _, verb in ipairs({ "set", "add", "remove" }) do
        for _, header in ipairs(step[verb] or {}) do
            M.edit_response(r, verb, header.name, header.value)
        end
    end
end

local function new_path(r, step)
    local path = step.path or r.path
    if step.prefix then
        path = step.prefix .. r.path:sub(r.rule.prefix and #r.rule.prefix or #r.path + 1)
    end
    return path ~= "" and path or "/"
end

local function with_query(path, query)
    return query ~= "" and path .. "?" .. query or path
end

--- The default port is that of the new scheme, or the request's if the scheme is unchanged.
local function location_of(r, step)
    local scheme, port = step.scheme or r.scheme, step.port
    if not port and not step.scheme and r.port ~= 80 and r.port ~= 443 then
        port = r.port
    end
    local is_usual = not port or port == (scheme == "http" and 80 or 443)
    local uri = with_query(new_path(r, step), r.query)
    return ("%s://%s%s%s"):format(
        scheme,
        step.host or r.authority:match("^%[.*%]") or r.host,
        is_usual and "" or ":" .. port,
        step.trims_slash and uri:match("^(.*)/$") or uri
    )
end

function steps.redirect(r, step)
    local location = step.location and request.expand(r, step.location) or location_of(r, step)
    if step.is_absolute and location:sub(1, 1) == "/" then
        location = r.scheme .. "://" .. r.authority .. location
    end
    request.stop(step.status, nil, { { "location", location } })
end

--- As in nginx, the request's query follows that of the target, unless the target ends with "?".
local function expand_target(r, target)
    local path, query = target:match("^([^?]*)%??(.*)")
    path = request.expand(r, path)
    query = request.expand(r, query:gsub("%?$", ""), r.path:find("[%%+]") and request.encode_argument or nil)
    if target:sub(-1) ~= "?" and r.query ~= "" then
        query = query ~= "" and query .. "&" .. r.query or r.query
    end
    return path, query
end

--- The configuration makes the change. Lua's functions would give a request of HTTP/2 an absolute target.
local function set_uri(r, path, query)
    r.txn:set_var("txn.uri", with_query(path, query))
end

function steps.rewrite(r, step)
    if step.host then
        M.set_header(r, "host", text_of(r, step, step.host))
    end
    if step.target and r.action.rewrites then
        if step.forwarded_prefix then
            M.set_header(r, "x-forwarded-prefix", request.expand(r, step.forwarded_prefix))
        end
        local path, query = expand_target(r, step.target)
        if step.target:find("^https?://") or step.target:find("^%$scheme") then
            request.stop(302, nil, { { "location", with_query(path, query) } })
        end
        set_uri(r, path:sub(1, 1) == "/" and path or "/" .. path, query)
    elseif step.path or step.prefix then
        set_uri(r, new_path(r, step), r.query)
    end
end

--- A "*" stands for one label of a host in nginx, and for any number in the Gateway API.
local function allows_origin(step, origin)
    for _, allowed in ipairs(step.origins) do
        local before, after = allowed:match("^(.*)%*(.*)$")
        local middle = before and #origin > #before + #after and origin:sub(#before + 1, #origin - #after)
        if middle and before .. middle .. after == origin then
            if allowed == "*" or middle:find(step.is_nginx and "^[%w-]+$" or "^[%w.-]+$") then
                return true
            end
        elseif allowed == origin then
            return true
        end
    end
    return false
end

function steps.cors(r, step)
    local origin, method = request.header(r, "origin"), request.header(r, "access-control-request-method")
    local is_open = step.is_nginx and step.origins[1] == "*"
    local is_allowed = is_open or (origin and allows_origin(step, origin:lower()))
    local is_preflight = r.method == "OPTIONS"
        and (step.is_nginx and is_allowed or not step.is_nginx and origin and method)
    local function set(name, value)
        if is_allowed and value and value ~= "" then
            M.edit_response(r, "set", "access-control-" .. name, value)
        end
    end
    -- Browsers take "*" literally in a request with credentials.
    local function list(text, requested)
        return text == "*" and not step.is_nginx and (requested or "") or text
    end
    set("allow-origin", is_open and "*" or origin)
    set("allow-credentials", step.credentials and "true")
    set("expose-headers", step.exposed)
    if is_preflight or step.is_nginx then
        set("allow-methods", list(step.methods, method))
        set("allow-headers", list(step.headers, request.header(r, "access-control-request-headers")))
        set("max-age", tostring(step.max_age))
    end
    if not is_open then
        M.edit_response(r, "add", "vary", "Origin")
    end
    if is_preflight then
        request.stop(204)
    end
end

--- The copy is made later, when HAProxy has the body.
function steps.mirror(r, step)
    if r.txn.f:rand(step.denominator) < step.numerator then
        r.mirrors = r.mirrors or {}
        r.mirrors[#r.mirrors + 1] = step
        r.txn:set_var("txn.mirrors", true)
    end
end

--- A request whose body does not fit into HAProxy's buffer is not mirrored.
function M.send_mirrors(r)
    local body, headers = r.txn.f:req_body() or "", r.txn.http:req_get_headers()
    local declared = headers["content-length"] and tonumber(headers["content-length"][0])
    local is_whole = #body == (declared or 0) or (not declared and #body == r.txn.f:req_body_size() and #body < 8192)
    r.sockets = {}
    for _, step in ipairs(r.mirrors) do
        local to, host, uri = step.to, nil, r.txn.f:pathq()
        if step.url then
            to, host, uri = subrequest.parse_url(r, step)
        end
        r.sockets[#r.sockets + 1] = to
                and (is_whole or step.omits_body)
                and subrequest.send(r, {
                    to = to,
                    method = r.method,
                    uri = uri,
                    headers = headers,
                    set = { host = step.host or host, ["x-forwarded-for"] = r.client },
                    body = step.omits_body and "" or body,
                })
            or nil
    end
end

local function replace_prefix(text, from, to)
    return text:sub(1, #from) == from and to .. text:sub(#from + 1) or text
end

function steps.replace_location(r, step)
    local function replace(location)
        if not step.pattern then
            return replace_prefix(location, request.expand(r, step.from), request.expand(r, step.to))
        end
        r.captures = pattern.match(step.pattern, location)
        return r.captures and request.expand(r, step.to, tostring) or location
    end
    -- HAProxy has dropped the request when it gets the response.
    local _ = { r.headers, r.uri, r.authority, r.scheme, r.method }
    M.edit_response(r, "replace", "location", replace)
end

function steps.replace_in_cookies(r, step)
    local to = request.expand(r, step.to)
    M.edit_response(r, "replace", "set-cookie", function(cookie)
        return cookie:gsub("(;%s*)(%a+)=([^;]*)", function(separator, name, value)
            if name:lower() == "path" and step.attribute == "path" then
                return separator .. name .. "=" .. replace_prefix(value, step.from, to)
            elseif
                name:lower() == step.attribute
                and value:lower():gsub("^%.", "") == step.from:lower():gsub("^%.", "")
            then
                return separator .. name .. "=" .. value:match("^%.?") .. to
            end
        end)
    end)
end

function M.run(r, list)
    for i = 1, list and #list or 0 do
        steps[list[i].type](r, list[i])
    end
end

M.redirect = steps.redirect

return M
