-- The actions that HAProxy's configuration calls. A request passes through them in nginx's order:
--
--   route: guards and rule, client certificate, body size, early steps, redirect to HTTPS, rates
--   admit: sources and authentication, steps, backend           (part of route, unless the rule has limits)
--   mirror, respond                                             (only if a step asks for them)
local access = require("access")
local body = require("body")
local filters = require("filters")
local guards = require("guards")
local matching = require("matching")
local request = require("request")
local retarget = require("retarget")
local sites = require("sites")
local targets = require("targets")

require("buffering")

local HTTPS_PORT = tonumber(os.getenv("KEELSON_HTTPS_PORT"))
local NO_RULE = { action = { targets = { { status = 404, text = "no rule has this host and path" } } } }
local NO_MATCH = { rule = NO_RULE, level = sites.ANY }
local NO_POLICY, NO_GUARDS = {}, {}

--- The statuses with which nginx adds a header.
local is_good = {}
for _, status in ipairs({ 200, 201, 204, 206, 301, 302, 303, 304, 307, 308 }) do
    is_good[status] = true
end

local function reply(r, response)
    local made = r.txn:reply({ status = response.status, body = response.text and response.text .. "\n" or nil })
    if response.text then
        made:add_header("content-type", "text/plain")
    end
    for _, header in ipairs(response.headers or {}) do
        made:add_header(header[1], header[2])
    end
    for _, edit in ipairs(r.edits or {}) do
        local verb, name, value = table.unpack(edit)
        if verb == "set" or verb == "remove" then
            made:del_header(name)
        end
        if verb == "set" or verb == "add" or (verb == "add_if_good" and is_good[response.status]) then
            made:add_header(name, value)
        end
    end
    r.txn:done(made)
end

local function run(step, r)
    local is_finished, thrown = pcall(step, r)
    if not is_finished and type(thrown) == "table" then
        reply(r, thrown)
    elseif not is_finished then
        error(thrown, 0)
    elseif r.edits or r.mirrors or r.policy.limits then
        r.txn:set_priv(r)
        r.txn:set_var("txn.responds", r.edits ~= nil or r.mirrors ~= nil)
    end
end

--- Each action gets a new object for the transaction.
local function resume(txn)
    local r = txn:get_priv()
    r.txn = txn
    return r
end

--- The client has written all addresses before its own, so a pod gets only that one, as with ingress-nginx.
local function forward_client(r)
    local claimed, client = r.forwarded_for, r.client
    r.txn:set_var("txn.client", client)
    filters.set_header(r, "x-forwarded-for", client)
    filters.set_header(r, "x-original-forwarded-for", claimed)
    if claimed ~= "" and r.headers["x-real-ip"] then
        filters.set_header(r, "x-real-ip", client)
    end
end

local function add_nginx_headers(r)
    filters.set_header(r, "x-request-id", r.id)
    filters.set_header(r, "x-real-ip", r.client)
    filters.set_header(r, "x-forwarded-scheme", r.scheme)
    filters.set_header(r, "x-scheme", r.scheme)
end

local function admit(r)
    local policy = r.policy
    access.authorize(r)
    if policy.is_nginx then
        add_nginx_headers(r)
    end
    local target = targets.choose(r, r.action)
    filters.run(r, policy.steps)
    filters.run(r, target.steps)
    targets.use(r, target)
end

local function redirect_to_https(r, policy)
    local is_wanted = policy.https or (policy.https == nil and r.chain.is_secure)
    if is_wanted and r.scheme == "http" and not r.path:find("^/%.well%-known/acme%-challenge/") then
        filters.redirect(r, { status = 308, scheme = "https", port = HTTPS_PORT, trims_slash = policy.trims_slash })
    end
end

local function open_route(r, list)
    local match = r.chain.has_routes and matching.route(r, list)
    match = r.chain.has_rejected and guards.rejected_route(r, list, match) or match
    if match and guards.allow_route(r, match) then
        guards.refuse_orphaned(r, match, true)
        return match
    end
end

--- Returns the match, its guards, and whether a route has it with precedence over the host's redirect to HTTPS.
local function choose(r)
    local listener = r.txn.f:so_name()
    r.chain, r.has_successor = sites.current_chain(r, sites.ROUTES, listener)
    if r.has_successor and r.chain.client_ca then -- the handshake has used the CA of this process
        local own = sites.chain(sites.ROUTES, listener, r.host)
        r.chain = own.client_ca == r.chain.client_ca and r.chain or own
    end
    r.guard_chain = sites.current_chain(r, sites.GUARDS, listener) -- last, so that it is never older than the rules

    local preferred = open_route(r, "routes")
    if preferred then
        return preferred, NO_GUARDS, true
    end
    local match, list = guards.find(r)
    if match then
        guards.refuse_orphaned(r, match, false)
    end
    return match or open_route(r, "fallbacks") or NO_MATCH, list, false
end

local function route(r)
    if request.has_proxies and r.txn:get_var("txn.proxied") then
        forward_client(r)
    end

    local match, list, is_route = choose(r)
    local rule = match.rule
    r.guards, r.captures, r.names = list, match.captures, rule.action.names
    local action = rule.action
    local policy = action.policy or NO_POLICY
    r.rule, r.action, r.policy = rule, action, policy
    r.txn:set_var("txn.rule", retarget.key_of(r.txn, rule, match.level))
    if policy.is_nginx then
        r.txn:set_var("txn.is_nginx", true)
        filters.remove_unusual_names(r, policy.keeps_underscores)
    end
    if policy.is_silent then
        r.txn:set_var("txn.silent", true)
    end
    if r.chain.client_ca then
        access.remove_certificate_headers(r)
    end
    for _, guard in ipairs(list) do
        if guard.client then
            redirect_to_https(r, policy)
            access.check_certificate(r, guard.client)
        end
    end
    local slashed = not is_route and matching.missing_slash(r, match)
    if slashed then
        filters.redirect(r, { status = 301, path = slashed })
    end
    if policy.body_max then
        body.limit(r, policy.body_max)
    end
    filters.run(r, policy.early_steps)
    if not is_route then
        redirect_to_https(r, policy)
    end
    if policy.limits then
        access.limit(r, policy.limits)
        r.txn:set_var("txn.limited", true)
    else
        admit(r)
    end
end

core.register_action("route", { "http-req" }, function(txn)
    run(route, request.new(txn, txn:get_var("txn.host") or "", true))
end)

core.register_action("admit", { "http-req" }, function(txn)
    run(admit, resume(txn))
end)

core.register_action("mirror", { "http-req" }, function(txn)
    filters.send_mirrors(resume(txn))
end)

--- HAProxy reports no error if its buffer has no space for a header.
local function add_to_response(r, name, value)
    local before = r.txn.f:res_fhdr_cnt(name)
    r.txn.http:res_add_header(name, value)
    assert(r.txn.f:res_fhdr_cnt(name) > before, "a header does not fit into the buffer")
end

local function edit_response(r, verb, name, value)
    local http = r.txn.http
    local old = verb == "replace" and http:res_get_headers()[name]
    if verb == "set" or verb == "remove" or old then
        http:res_del_header(name)
    end
    for i = 0, old and #old or -1 do
        add_to_response(r, name, (value(old[i])))
    end
    if verb == "set" or verb == "add" or (verb == "add_if_good" and is_good[r.txn.f:status()]) then
        add_to_response(r, name, value)
    end
end

--- The responses of mirrors are not awaited.
core.register_action("respond", { "http-res" }, function(txn)
    local r = resume(txn)
    for _, socket in ipairs(r.sockets or {}) do
        socket:close()
    end
    for _, edit in ipairs(r.edits or {}) do
        edit_response(r, table.unpack(edit))
    end
    txn:set_var("txn.responds", false)
end)

--- Passes a TLS connection through by its server name. Without a rule, HAProxy ends the TLS itself if it can.
core.register_action("pass", { "tcp-req" }, function(txn)
    local r = request.new(txn, (txn.f:req_ssl_sni() or ""):lower(), false)
    r.path, r.chain = "", sites.chain(sites.ROUTES, "tls" .. txn.f:so_name(), r.host)
    r.guard_chain = sites.chain(sites.GUARDS, txn.f:so_name(), r.host)

    local match = matching.route(r, "routes") or matching.route(r, "fallbacks")
    if match and guards.allow_passthrough(r, match) then
        txn:set_var("txn.backend", "closed") -- also after an error
        local guard, target = match.rule.guard, targets.choose(r, match.rule.action)
        if target.backend and (not guard or access.allows_source(r, guard.access)) then
            txn:set_var("txn.backend", target.backend)
        end
    end
end)
