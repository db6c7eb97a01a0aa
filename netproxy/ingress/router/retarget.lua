-- A request can wait long after its rule was chosen, as for the end of a buffered body. Meanwhile the rule may get
-- another Service or other settings, and its former backend loses its servers or goes with a reload. The request then
-- takes the present backend of the same rule. It is not routed again, because the rule's steps have changed it.
local request = require("request")
local sites = require("sites")
local targets = require("targets")

local M = {}

local NONE = {}

local function text_of(wanted)
    return wanted.pattern and "~" .. wanted.pattern.text or "=" .. (wanted.value or "")
end

--- All that decides which requests a rule gets, and which of them may pass.
local function describe(rule, level)
    local words = {
        level,
        rule.namespace or "",
        rule.exact or "",
        rule.prefix or "",
        text_of(rule),
        rule.method or "",
        tostring(rule.is_tls),
        rule.guard and rule.guard.id or "",
    }
    for _, list in ipairs({ "headers", "parameters" }) do
        for _, wanted in ipairs(rule[list] or NONE) do
            words[#words + 1] = ("%s %q %q"):format(list, wanted.name, text_of(wanted))
        end
    end
    return table.concat(words, "\n")
end

--- It is the same in every process, and while the rule's backends change.
---@param level integer that of its site
function M.key_of(txn, rule, level)
    rule.keys = rule.keys or {}
    rule.keys[level] = rule.keys[level] or txn.c:hex(txn.c:sha1(describe(rule, level)))
    return rule.keys[level]
end

local function index_of(txn, chain)
    local index = {}
    for i, site in ipairs(chain) do
        for _, rules in ipairs({ site.routes or NONE, site.rules or NONE, { site.default }, site.fallbacks or NONE }) do
            for _, rule in ipairs(rules) do
                local key = M.key_of(txn, rule, chain.levels[i])
                index[key] = index[key] or rule
            end
        end
    end
    return index
end

--- A backend without pods keeps its share of a rule's requests.
local function has_backend(action, backend)
    for _, list in ipairs({ action.targets, { action.canary and action.canary.target } }) do
        for _, target in ipairs(list) do
            if target.backend == backend or target.tls_backend == backend then
                return true
            end
        end
    end
    return false
end

core.register_action("retarget", { "http-req" }, function(txn)
    local listener, host, is_tls, key = (txn:get_var("txn.origin") or ""):match("^(.+),(.*),(%d),(%x+)$")
    if not key then
        return
    end

    local r = request.new(txn, request.decode(host), true)
    r.is_tls = is_tls == "1"
    local chain = sites.chain(sites.ROUTES, listener, r.host)
    chain.by_key = chain.by_key or index_of(txn, chain)

    local action = chain.by_key[key] and chain.by_key[key].action
    if action and action.targets and not has_backend(action, txn:get_var("txn.backend")) then
        local target = targets.choose(r, action)
        if target.backend then
            targets.aim(r, target)
        end
    end
end)

return M
