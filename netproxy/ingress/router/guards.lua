-- Finds the guards of a request in their table, by host and normalized path; guards.h describes it. A guard covers the
-- request unless a more specific path of an Ingress serves it. So a missing rule can only widen what a guard covers.
local matching = require("matching")
local request = require("request")
local sites = require("sites")

local M = {}

local NONE = {}
local CHALLENGE = "^/%.well%-known/acme%-challenge/[%w_-]+$"

--- A backend may take "//admin", "/%61dmin" or "/ADMIN" for "/admin".
local function spellings(r)
    local path = r.normal_path
    if not path then
        return NONE
    end
    return { path, path:lower() ~= path and path:lower() or nil }
end

local function is_ambiguous(r)
    return not r.normal_path or r.has_dots
end

--- Whether any entry of the host counts, whatever its path.
local function has_entry(chain, counts)
    for i, site in ipairs(chain) do
        for _, list in ipairs({ site.paths or NONE, site.defaults or NONE }) do
            for _, rule in ipairs(list) do
                if counts({ rule = rule, level = chain.levels[i] }) then
                    return true
                end
            end
        end
    end
    return false
end

---@param match Match? the rule of an Ingress
---@param entry Match
local function is_exception(r, match, entry)
    if match and entry.rule.is_taken then
        return not matching.precedes(r, entry, match)
    end
    return match ~= nil and matching.precedes(r, match, entry)
end

-- Routes of the Gateway API ---------------------------------------------------------------------------------------

--- A guard cannot take requests from the older routes of other namespaces. A catch-all leaves alone the routes that
--- name the host more closely.
local function binds(entry, route)
    local rule = entry.rule
    local is_own = rule.namespace == route.rule.namespace
    if entry.level <= route.level then
        return is_own or not rule.yields
    end
    return is_own and entry.level == sites.WILDCARD and (rule.rank or 0) > 1
end

local function is_solver(route)
    return route.rule.exact and route.rule.exact:find(CHALLENGE)
end

--- A route cannot check a request, so it gets none that a guard covers. Only the guard's namespace can except a path.
---@param route Match
function M.allow_route(r, route)
    if #r.guard_chain == 0 or is_solver(route) then
        return true
    end
    local function is_binding(entry)
        local is_own = entry.rule.namespace == route.rule.namespace
        return binds(entry, route) and (is_own or sites.admits(r.chain, entry.rule))
    end
    if is_ambiguous(r) then
        return not has_entry(r.guard_chain, is_binding)
    end

    for _, path in ipairs(spellings(r)) do
        if matching.guard(r, path, is_binding) then
            local match = matching.ingress(r)
            local is_open = match and match.rule.action.targets and not match.rule.guard
            local function covers(entry)
                local may_except = is_open and match.rule.namespace == entry.rule.namespace
                return is_binding(entry) and not (may_except and is_exception(r, match, entry))
            end
            if matching.guard(r, path, covers) then
                return false
            end
        end
    end
    return true
end

--- HAProxy sees no request of such a connection, so its namespace must have no other guard for the host.
---@param route Match
function M.allow_passthrough(r, route)
    local own = route.rule.guard
    local function hinders(entry)
        local guard = entry.rule.guard -- an orphan has none, and any guard for the same path replaces it
        local is_checked = own and (guard and own.id == guard.id or not guard and entry.rule.prefix == "/")
        local has_host = entry.level <= route.level and entry.level ~= sites.ANY
        return has_host and entry.rule.namespace == route.rule.namespace and not is_checked
    end
    return not has_entry(r.guard_chain, hinders) and not has_entry(r.guard_chain.orphans or NONE, hinders)
end

--- A filter of a rejected route may be a login, so its rule also gets the other spellings of its path.
---@param list "routes"|"fallbacks"
---@param route Match? for the path as it was sent
---@return Match?
function M.rejected_route(r, list, route)
    local function precedes(rejected)
        return not route or matching.precedes(r, rejected, route)
    end
    for _, path in ipairs(spellings(r)) do
        local rejected = matching.rejected(r, list, path, precedes)
            or matching.rejected(r, list, request.encode_path(path), precedes)
        if rejected then
            return rejected
        end
    end

    local match = is_ambiguous(r) and (route or matching.ingress(r))
    local function is_own(rejected)
        return rejected.rule.namespace == match.rule.namespace and (not route or rejected.level <= route.level)
    end
    return match and matching.rejected(r, list, nil, is_own) or nil
end

-- Rules of Ingresses ----------------------------------------------------------------------------------------------

--- As in nginx, a host of that class has nothing of a wider host.
local function is_reached(r, level)
    return level <= (r.chain.nginx_level or sites.ANY)
end

--- The class nginx reads a path exactly as nginx does. Other guards, and closed paths, also allow for other readings.
local function is_strict(r, entry)
    return entry.rule.guard.status or entry.rule.is_strict or entry.level ~= r.chain.nginx_level
end

--- A closer host of another class matches the path as it was sent, so its rule is no exception to a guard of nginx.
local function refuse_ambiguous(r)
    local widest = matching.catch_all_level(r) or sites.ANY
    local match
    local function refuses(entry)
        if entry.level > widest or not sites.admits(r.chain, entry.rule) then
            return false
        elseif is_strict(r, entry) then
            return true
        end

        match = match or matching.ingress(r) or NONE
        return match ~= NONE and match.level < entry.level
    end

    if has_entry(r.guard_chain, refuses) then
        request.stop(403, "this host refuses paths with dot segments or invalid escapes")
    end
end

local function add(list, guard)
    if guard.status then
        request.stop(guard.status, "the access restrictions of this Ingress cannot be enforced")
    end
    for _, other in ipairs(list) do
        if other.id == guard.id then
            return
        end
    end
    list[#list + 1] = guard
end

--- A login's service sets headers, which the pods of another namespace must not trust.
local function refuse_foreign(match, entries)
    for _, entry in ipairs(entries) do
        if match and match.rule.namespace ~= entry.rule.namespace then
            request.stop(403, "the guard of this path belongs to another namespace than its backend")
        end
    end
end

local function look_up(r, list)
    if is_ambiguous(r) then
        refuse_ambiguous(r)
    end

    local match, found = matching.ingress(r), {}
    for _, path in ipairs(spellings(r)) do
        local function covers(entry)
            return is_reached(r, entry.level)
                and sites.admits(r.chain, entry.rule)
                and (path == r.normal_path or is_strict(r, entry))
                and (#found == 0 or matching.precedes(r, entry, found[1]))
                and not is_exception(r, match, entry)
        end

        local entry = matching.guard(r, path, covers)
        if entry and path ~= r.path then -- the rule for this spelling serves the request, and may be an exception
            match = matching.ingress(r, path)
            entry = matching.guard(r, path, covers)
        end
        if entry then
            found[#found + 1] = entry
            add(list, entry.rule.guard)
        end
    end

    refuse_foreign(match, found)
    return match
end

--- Returns the rule of an Ingress that may serve the request, and the guards to pass first. The table can be newer than
--- the rules, so a rule also keeps the guard that it was made with.
---@return Match?, table[]
function M.find(r)
    local list = {}
    local match
    if #r.guard_chain > 0 then
        match = look_up(r, list)
    else
        match = matching.ingress(r)
    end

    if match and match.rule.guard then
        add(list, match.rule.guard)
    end
    return match, list
end

-- Ingresses that have lost their class ----------------------------------------------------------------------------

local function is_challenge(r, match)
    local own = match.rule.exact or match.rule.prefix or ""
    return r.path:find(CHALLENGE) and own:sub(1, #r.path) == r.path
end

--- A more specific Ingress is an exception, as for any guard.
--- One with the same path and a guard has replaced the orphan.
---@param ingress Match?
local function supersedes(r, ingress, orphan)
    if not ingress or ingress.rule.namespace ~= orphan.rule.namespace or not ingress.rule.action.targets then
        return false
    elseif ingress.rule.guard then
        return not matching.precedes(r, orphan, ingress)
    end
    return matching.precedes(r, ingress, orphan)
end

--- Closes an orphan's guarded paths, but only for the rules of its own namespace.
---@param match Match which would serve the request
---@param is_route boolean
function M.refuse_orphaned(r, match, is_route)
    local orphans = r.guard_chain.orphans
    if not orphans or is_challenge(r, match) then
        return
    end
    local function is_binding(orphan)
        local has_host = is_route and binds(orphan, match) or not is_route and is_reached(r, orphan.level)
        return has_host and orphan.rule.namespace == match.rule.namespace
    end
    local function covers(orphan)
        return is_binding(orphan) and not supersedes(r, not is_route and match or matching.ingress(r), orphan)
    end

    local is_closed = is_ambiguous(r) and has_entry(orphans, is_binding)
    for _, path in ipairs(spellings(r)) do
        is_closed = is_closed or matching.guard(r, path, covers, orphans) ~= nil
    end
    if is_closed then
        request.stop(403, "the Ingress that guards this path lacks its IngressClass or this host")
    end
end

return M
