-- Reads the maps of routes and guards, which the controller changes while HAProxy runs; route_map.h has their format.
-- A site holds the entries for one host pattern at one door. Each thread parses only the sites that it is asked for.
local request = require("request")
local successor = require("successor")

local M = {}

local CHAINS_MAX = 10000 -- clients choose the host names
local TRIES_MAX = 3
local KEY_BYTES_MAX = 300 -- a door and a host name
local REMOVED, NO_SUCCESSOR = {}, {}

--- How closely a site names a host.
M.EXACT, M.WILDCARD, M.ANY = 1, 2, 3

local shared = setmetatable({}, { __mode = "v" })

local function parse(map, text)
    return assert(load("return " .. text, map.file, "t", map.functions))()
end

local function open(file, entries)
    local map = { file = file, entries = entries or Map.new(file, Map._str), functions = { S = request.decode } }
    function map.functions.R(id, count)
        local value = shared[id]
        if value == nil then
            local pieces = {}
            for i = 1, count do
                pieces[i] = map.entries:lookup("=" .. id .. "." .. i) or error(REMOVED)
            end
            value = parse(map, table.concat(pieces))
            shared[id] = value
        end
        return value
    end
    return map
end

M.ROUTES, M.GUARDS = open("routes.map"), open("guards.map")

local function level_of(pattern)
    if pattern == "*" then
        return M.ANY
    end
    return pattern:find("^[.*]") and M.WILDCARD or M.EXACT
end

--- Whether a rule or guard of an Ingress may apply to the chain's host. Only a host with an owner has tenants.
function M.admits(chain, rule)
    local tenants = chain.tenants
    return not tenants or tenants == "*" or tenants:find("/" .. rule.namespace .. "/", 1, true) ~= nil
end

--- The settings of a wider site count only with one of its rules.
local function is_foreign(chain, site)
    for _, rule in ipairs(site.rules or {}) do
        if M.admits(chain, rule) then
            return false
        end
    end
    return chain.tenants ~= nil and not (site.default and M.admits(chain, site.default))
end

local function read_chain(map, door, host)
    local patterns, chain = { host, host:match("%..*") }, { levels = {} }
    for dot in host:sub(1, 255):gmatch("()%.") do
        patterns[#patterns + 1] = "*" .. host:sub(dot)
    end
    patterns[#patterns + 1] = "*"

    for _, pattern in ipairs(patterns) do
        local text = map.entries:lookup(door .. ":" .. pattern)
        local site = text and parse(map, text)
        if site and is_foreign(chain, site) then
            site = setmetatable({ rules = false, is_nginx = false, client_ca = false }, { __index = site })
        end
        if site then
            chain[#chain + 1] = site
            chain.levels[#chain] = level_of(pattern)
            chain.nginx_level = chain.nginx_level or (site.is_nginx and level_of(pattern))
            chain.owner = chain.owner or site.owner
            chain.client_ca = chain.client_ca or site.client_ca
            chain.tenants = chain.tenants or site.tenants
            if chain.is_secure == nil then
                chain.is_secure = site.is_secure
            end
            chain.has_routes = chain.has_routes or site.routes ~= nil or site.fallbacks ~= nil
            chain.has_rejected = chain.has_rejected or site.has_rejected
        end
        if site and site.orphans then
            chain.orphans = chain.orphans or { levels = {} }
            table.insert(chain.orphans, site.orphans)
            table.insert(chain.orphans.levels, level_of(pattern))
        end
    end
    return chain
end

--- Returns the sites that apply to a host, the most specific first.
---@param map table ROUTES or GUARDS
---@param listener string the name of HAProxy's socket, which begins with that of its door
---@param host string
function M.chain(map, listener, host)
    local key = listener .. ":" .. host
    for _ = 1, TRIES_MAX do
        local current = assert(map.entries:lookup("version"))
        if current ~= map.version or map.chain_count > CHAINS_MAX then
            map.chains, map.chain_count = {}, 0
            map.version = current
        end
        local known = map.chains[key]
        if known then
            return known
        end

        local is_read, chain = pcall(read_chain, map, listener:match("[^-]*"), host)
        if is_read and map.version == current and #host <= 255 then -- other requests may have run meanwhile
            map.chains[key], map.chain_count = chain, map.chain_count + 1
        end
        if is_read then
            return chain
        elseif chain ~= REMOVED then
            error(chain)
        end
    end
    error(map.file .. " keeps changing")
end

local function open_remote(table_name)
    local function ask(_, key)
        if #key > KEY_BYTES_MAX then
            return nil
        end
        local entry = successor.look_up(table_name, key) or error(NO_SUCCESSOR)
        return entry ~= "none" and entry or nil
    end
    return open(table_name .. ".map", { lookup = ask })
end

M.ROUTES.remote, M.GUARDS.remote = open_remote("routes"), open_remote("guards")

local function newest_chain(map, listener, host)
    local is_current = map.remote.entries:lookup("version") == map.entries:lookup("version")
    return M.chain(is_current and map or map.remote, listener, host)
end

--- A replaced process uses its own table only if no successor has one. The second result tells whether one has.
---@param map table ROUTES or GUARDS
function M.current_chain(r, map, listener)
    if r.is_replaced then
        local is_read, chain = pcall(newest_chain, map, listener, r.host)
        if is_read then
            return chain, true
        elseif chain ~= NO_SUCCESSOR then
            error(chain, 0)
        end
    end
    return M.chain(map, listener, r.host), false
end

return M
