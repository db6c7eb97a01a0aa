-- Finds the rule for a request. Ingresses, routes and the entries of guards have one format.
local pattern = require("pattern")
local request = require("request")
local sites = require("sites")

local M = {}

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

local function is_admitted(r, rule)
    return sites.admits(r.chain, rule)
end

local function first(r, bucket, accepts)
    for i = 1, bucket and #bucket or 0 do
        if accepts(r, bucket[i]) then
            return bucket[i]
        end
    end
end

local function longest_prefix(r, index, path, accepts)
    local slashed = path .. "/"
    for _, length in ipairs(index.lengths) do
        local rule = length <= #slashed and first(r, index.prefix[slashed:sub(1, length)], accepts)
        if rule and rule.needs_slash and length == #slashed then
            return first(r, index.prefix[path], accepts) or rule
        elseif rule then
            return rule
        end
    end
end

--- An exact path wins. Prefixes and regular expressions compete by rank, which for Ingresses is their length.
--- Returns the rule, and the groups of its expression.
---@param path string
local function find(r, rules, path, accepts)
    if not rules then
        return nil
    end
    local index = rules.index or index_of(rules)
    local rule = first(r, index.exact[path], accepts)
    if rule then
        return rule
    end
    rule = longest_prefix(r, index, path, accepts)
    for _, candidate in ipairs(index.patterns) do
        if rule and candidate.rank <= (rule.rank or 0) then
            break
        end
        local subject = candidate.pattern.anchor == "start" and (r.normal_path or request.stop(400)) or path
        local captures = accepts(r, candidate) and pattern.match(candidate.pattern, subject)
        if captures then
            return candidate, captures
        end
    end
    return rule
end

---@alias Match {rule: table, level: integer, captures: table?}

---@param list "routes"|"fallbacks"
---@return Match?
function M.route(r, list)
    for i, site in ipairs(r.chain) do
        local rule, captures = find(r, site[list], r.path, applies)
        if rule then
            return { rule = rule, level = r.chain.levels[i], captures = captures }
        end
    end
end

--- The most specific rule of a rejected route for a path, among those that count.
---@param list "routes"|"fallbacks"
---@param path string? nil for any path
---@param counts fun(rejected: Match): boolean?
---@return Match?
function M.rejected(r, list, path, counts)
    for i, site in ipairs(r.chain) do
        local level = r.chain.levels[i]
        local function accepts(_, rule)
            return rule.is_rejected and counts({ rule = rule, level = level }) and applies(r, rule)
        end

        local rule
        if path then
            rule = find(r, site[list], path, accepts)
        else
            rule = first(r, site[list], accepts)
        end
        if rule then
            return { rule = rule, level = level }
        end
    end
end

--- As in nginx, a host of that class does not fall through to a wildcard.
---@param path string? in place of the request's
---@return Match?
function M.ingress(r, path)
    local default
    for i, site in ipairs(r.chain) do
        local own_path = path or (site.is_nginx and (r.normal_path or request.stop(400))) or r.path
        local rule, captures = find(r, site.rules, own_path, is_admitted)
        if rule then
            return { rule = rule, level = r.chain.levels[i], captures = captures }
        end
        if not default and site.default and is_admitted(r, site.default) then
            default = { rule = site.default, level = r.chain.levels[i] }
        end
        if site.is_nginx then
            break
        end
    end
    return default
end

--- The path of a rule of the class nginx that the request misses only by its final slash. nginx redirects to it, unless
--- another rule names the request's whole path.
---@param match Match which would serve the request
---@return string?
function M.missing_slash(r, match)
    local rule = match.rule
    if rule.needs_slash and rule.prefix and #r.path < #rule.prefix then
        return rule.prefix
    end

    for i, site in ipairs(r.chain) do
        local path = site.is_nginx and site.rules and r.chain.levels[i] <= match.level and r.normal_path
        if path and #(rule.exact or rule.prefix or "") < #path then
            local exact = first(r, (site.rules.index or index_of(site.rules)).exact[path .. "/"], is_admitted)
            return exact and exact.needs_slash and exact.exact or nil
        elseif site.is_nginx then
            return nil
        end
    end
end

--- The level of the first site that leaves no path to a wider one.
function M.catch_all_level(r)
    for i, site in ipairs(r.chain) do
        if site.is_nginx or find(r, site.rules, "/..", is_admitted) then
            return r.chain.levels[i]
        end
    end
end

--- The most specific entry for a path in the table of guards, among those that count.
---@param counts fun(entry: Match): boolean?
---@param chain table? in place of the request's
---@return Match?
function M.guard(r, path, counts, chain)
    local default
    chain = chain or r.guard_chain
    for i, site in ipairs(chain) do
        local level = chain.levels[i]
        local function accepts(_, rule)
            return counts({ rule = rule, level = level })
        end

        local rule = find(r, site.paths, path, accepts)
        if rule then
            return { rule = rule, level = level }
        end
        rule = first(r, site.defaults, accepts)
        default = default or (rule and { rule = rule, level = level })
    end
    return default
end

function M.is_default(rule)
    return not (rule.exact or rule.prefix or rule.pattern)
end

--- A prefix that would only redirect to its final slash comes after the prefix without that slash.
local function length_of(r, rule)
    local only_redirects = rule.needs_slash and #rule.prefix > #(r.normal_path or r.path)
    return #rule.prefix - (only_redirects and 1.5 or 0)
end

local function path_precedes(r, a, b)
    if a.exact or b.exact then
        return not b.exact
    elseif a.prefix and b.prefix then
        return length_of(r, a) > length_of(r, b)
    elseif a.rank ~= b.rank then
        return (a.rank or 0) > (b.rank or 0)
    elseif a.pattern and b.pattern then
        return a.pattern.text > b.pattern.text
    end
    -- A namespace has both forms of a path only while the table of guards is newer than the rules.
    return a.prefix ~= nil and a.namespace ~= b.namespace
end

--- Whether one path of an Ingress is strictly more specific than another, in the order of the lookups above.
---@param a Match
---@param b Match
function M.precedes(r, a, b)
    if M.is_default(a.rule) ~= M.is_default(b.rule) then
        return M.is_default(b.rule)
    elseif a.level ~= b.level or M.is_default(a.rule) then
        return a.level < b.level
    end
    return path_precedes(r, a.rule, b.rule)
end

return M
