-- Finds the rule for a request. The rules of Ingresses and the matches of routes have one format.
local pattern = require("pattern")
local request = require("request")

local M = {}

local AMBIGUOUS = {
    is_closed = true,
    action = { targets = { { status = 403, text = "this host refuses paths with dot segments or invalid escapes" } } },
}

local function by_rank(a, b)
    if a.rank ~= b.rank then
        return a.rank > b.rank
    elseif a.pattern.text ~= b.pattern.text then
        return a.pattern.text > b.pattern.text
    end
    return a.position < b.position
end

local function index_of(rules)
    local index, seen = { exact = {}, prefix = {}, lengths = {}, patterns = {} }, {}
    for position, rule in ipairs(rules) do
        local bucket = index.patterns
        rule.position = position
        if not rule.pattern then
            local buckets, key = rule.exact and index.exact or index.prefix, rule.exact or rule.prefix
            bucket = buckets[key] or {}
            buckets[key] = bucket
        end
        bucket[#bucket + 1] = rule
        if rule.prefix and not seen[#rule.prefix] then
            seen[#rule.prefix] = true
            index.lengths[#index.lengths + 1] = #rule.prefix
        end
    end
    table.sort(index.lengths, function(a, b)
        return a > b
    end)
    table.sort(index.patterns, by_rank)
    rules.index = index
    return index
end

---@param text string?
local function is_wanted(wanted, text)
    if text and wanted.pattern then
        return pattern.match(wanted.pattern, text) ~= nil
    end
    return text ~= nil and text == wanted.value
end

local function has_header(r, wanted)
    for _, value in pairs(r.headers[wanted.name] or {}) do
        if is_wanted(wanted, value) then
            return true
        end
    end
    return false
end

local function has_pairs(r, rule)
    for _, wanted in ipairs(rule.headers or {}) do
        if not has_header(r, wanted) then
            return false
        end
    end
    for _, wanted in ipairs(rule.parameters or {}) do
        local value = request.parameter(r, wanted.name)
        if not is_wanted(wanted, value and request.decode(value)) then
            return false
        end
    end
    return true
end

--- A wildcard gets neither the hosts of other namespaces nor those of a more specific listener.
local function may_take_host(r, rule)
    for _, host in ipairs(rule.ceded or {}) do
        if r.host == host or (host:sub(1, 1) == "*" and r.host:sub(1 - #host) == host:sub(2)) then
            return false
        end
    end
    local owner = r.chain.owner or "*"
    for _, word in ipairs(rule.owners) do
        if owner:find(word, 1, true) then
            return true
        end
    end
    return #rule.owners == 0
end

local function applies(r, rule)
    return (rule.is_tls == nil or rule.is_tls == r.is_tls)
        and (rule.method == nil or rule.method == r.method)
        and (rule.owners == nil or may_take_host(r, rule))
        and (not (rule.headers or rule.parameters) or has_pairs(r, rule))
end

local function first(r, bucket)
    for i = 1, bucket and #bucket or 0 do
        if applies(r, bucket[i]) then
            return bucket[i]
        end
    end
end

local function longest_prefix(r, index, path)
    local slashed = path .. "/"
    for _, length in ipairs(index.lengths) do
        local rule = length <= #slashed and first(r, index.prefix[slashed:sub(1, length)])
        if rule and rule.needs_slash and length == #slashed then
            return first(r, index.prefix[path]) or rule
        elseif rule then
            return rule
        end
    end
end

--- An exact path wins. Prefixes and regular expressions compete by rank, which for Ingresses is their length.
---@param path string
local function find(r, rules, path)
    local index = rules.index or index_of(rules)
    local rule = first(r, index.exact[path])
    if rule then
        return rule
    end
    rule = longest_prefix(r, index, path)
    for _, candidate in ipairs(index.patterns) do
        if rule and candidate.rank <= (rule.rank or 0) then
            break
        end
        local subject = candidate.pattern.anchor == "start" and (r.normal_path or request.stop(400)) or path
        r.captures = applies(r, candidate) and pattern.match(candidate.pattern, subject) or nil
        if r.captures then
            return candidate
        end
    end
    return rule
end

---@param list "routes"|"fallbacks"
function M.route(r, list)
    for _, site in ipairs(r.chain) do
        local rule = site[list] and find(r, site[list], r.path)
        if rule then
            return rule
        end
    end
end

--- As in nginx, a host of that class does not fall through to a wildcard.
---@param path string?
local function ingress_rule(r, path)
    local default
    for _, site in ipairs(r.chain) do
        local own_path = path or (site.is_nginx and (r.normal_path or request.stop(400))) or r.path
        local rule = site.rules and find(r, site.rules, own_path)
        default = default or site.default
        if rule or site.is_nginx then
            return rule or default
        end
    end
    return default
end

--- A wider rule may have the same backend, which takes "//admin" or "/%61dmin" for "/admin".
local function guarded_rule(r)
    local path = r.normal_path
    for _, site in ipairs((not path or r.has_dots) and r.chain or {}) do
        if site.has_guards then
            return AMBIGUOUS
        elseif site.is_nginx or (site.rules and find(r, site.rules, "/..")) then
            return nil
        end
    end
    local rule = ingress_rule(r, path)
    if not (rule and rule.is_guarded) and path:lower() ~= path then
        rule = ingress_rule(r, path:lower())
    end
    return rule and rule.is_guarded and rule or nil
end

--- Returns the rule, and whether a route has it with precedence over the host's redirect to HTTPS.
function M.request(r)
    local chain = r.chain
    local guarded = chain.has_guards and guarded_rule(r)
    if chain.has_routes and not (guarded and chain.owner and chain.owner:sub(-1) == "!") then
        local captures = r.captures
        local rule = M.route(r, "routes")
        if rule then
            return rule, true
        end
        r.captures = captures
    end
    return guarded or ingress_rule(r) or (chain.has_routes and M.route(r, "fallbacks")) or nil, false
end

return M
