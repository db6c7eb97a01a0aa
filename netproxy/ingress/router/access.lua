-- Decides who may pass: by client certificate, rate, source address, password or external service.
local filters = require("filters")
local passwords = require("passwords")
local pattern = require("pattern")
local request = require("request")
local subrequest = require("subrequest")

local M = {}

-- Client certificates ---------------------------------------------------------------------------------------------

--- Returns where the content of the DER element at `at` begins, and where the next element does.
local function element(der, at)
    local size, content = der:byte(at + 1), at + 2
    if size > 128 then
        size, content = string.unpack(">I" .. size - 128, der, content)
    end
    return content, content + size
end

--- Counts the certificates that a client has sent besides its own, without those that a CA has issued to itself.
function M.count_intermediates(chain)
    local count, at = 0, 1
    while at <= #chain do
        local content, after = element(chain, at)
        local fields, field = {}, element(chain, content)
        while #fields < 5 do -- serial number, algorithm, issuer, validity, subject
            local _, following = element(chain, field)
            fields[#fields + 1] = chain:byte(field) ~= 0xa0 and chain:sub(field, following - 1) or nil
            field = following
        end
        count, at = count + (fields[3] == fields[5] and 0 or 1), after
    end
    return count
end

local function verdict_of(r, client)
    local f = r.txn.f
    if not r.is_tls or not request.is_true(f:ssl_c_used()) then
        return "NONE"
    elseif request.is_true(f:ssl_fc_is_resumed()) then -- another host's CA may have verified that session
        return "FAILED:resumed session"
    elseif f:ssl_c_verify() ~= 0 or f:ssl_c_err() ~= 0 or f:ssl_c_ca_err() ~= 0 then
        return "FAILED:certificate verify failed"
    elseif M.count_intermediates(f:ssl_c_chain_der() or "") > client.depth then
        return "FAILED:certificate chain too long"
    end
    return "SUCCESS"
end

local function escaped_certificate(r)
    local lines = r.txn.c:base64(r.txn.f:ssl_c_der()):gsub(("."):rep(64), "%0\n"):gsub("\n$", "")
    return request.encode_component("-----BEGIN CERTIFICATE-----\n" .. lines .. "\n-----END CERTIFICATE-----\n")
end

--- The handshake has used the CA of the most specific site of its server name. A changed CA takes effect with the
--- reload that brings the rule's new guard, so that adding a CA fails no request.
local function is_own_handshake(r, client)
    local loaded = r.rule.guard and r.rule.guard.client or client
    return r.chain.client_ca == loaded.ca and (r.txn.f:ssl_fc_sni() or ""):lower() == r.host
end

--- The host's pods trust these headers, also on a path that needs no certificate.
function M.remove_certificate_headers(r)
    for _, name in ipairs({ "verify", "subject-dn", "issuer-dn", "cert" }) do
        filters.set_header(r, "ssl-client-" .. name, nil)
    end
end

function M.check_certificate(r, client)
    if r.is_tls and not is_own_handshake(r, client) then
        request.stop(421, "the TLS connection was made for another host")
    end
    local verdict = verdict_of(r, client)
    local is_refused = verdict ~= "SUCCESS"
        and (client.verify == "on" or client.verify == "optional" and verdict ~= "NONE")
    if is_refused and client.error_page then
        filters.redirect(r, { status = 302, location = client.error_page })
    elseif is_refused then
        request.stop(
            400,
            verdict == "NONE" and "a client certificate is required" or "the client certificate is invalid"
        )
    end
    local subject = verdict ~= "NONE" and r.txn.f:ssl_c_s_dn("", 0, "rfc2253") or ""
    if client.pattern and not pattern.match(client.pattern, subject) then
        request.stop(403, "the client certificate is not authorized")
    end
    r.client_headers = {
        ["ssl-client-verify"] = verdict,
        ["ssl-client-subject-dn"] = subject,
        ["ssl-client-issuer-dn"] = verdict ~= "NONE" and r.txn.f:ssl_c_i_dn("", 0, "rfc2253") or "",
        ["ssl-client-cert"] = verdict ~= "NONE" and client.is_passed and escaped_certificate(r) or "",
    }
    for name, value in pairs(r.client_headers) do
        filters.set_header(r, name, value)
    end
end

-- Rates -----------------------------------------------------------------------------------------------------------

local TICKS_PER_S = 100000
local TICKS = 1 << 32 -- a stick table stores 32 bits

--- nginx's leaky bucket. The stick table, which all threads share, holds the time at which the bucket is empty.
local function drain(r, key, name, rate, period_s, multiplier)
    local now = core.now()
    local now_ticks = now.sec * TICKS_PER_S + now.usec // 10
    local interval = math.max(period_s * TICKS_PER_S // rate, 1)
    local stored, burst = r.txn.c:table_gpt0(key .. name, "limits") or 0, rate * multiplier * interval
    local ahead = (stored - now_ticks) % TICKS
    if stored == 0 or ahead > burst + interval + TICKS_PER_S then -- that time is past
        ahead = 0
    end
    if ahead > burst then
        request.stop(503, "too many requests")
    end
    r.txn:set_var("txn.key_" .. name, key .. name)
    r.txn:set_var("txn.empty_" .. name, (now_ticks + ahead + interval) % TICKS)
end

--- Sets the variables from which the configuration updates the stick table.
function M.limit(r, limits)
    if request.is_in(r.client, limits.exempt or {}) then
        return
    end
    local key = limits.id .. r.client
    if limits.connections then
        r.txn:set_var("txn.key_open", key)
        r.txn:set_var("txn.open_max", limits.connections)
    end
    if limits.per_minute then
        drain(r, key, "minute", limits.per_minute, 60, limits.multiplier)
    end
    if limits.per_second then
        drain(r, key, "second", limits.per_second, 1, limits.multiplier)
    end
end

-- Sources, passwords and external services ------------------------------------------------------------------------

--- Each check returns true to allow, a response to deny, or nil if it has no opinion.
local function check_source(r, access)
    if request.is_in(r.client, access.denied or {}) then
        return { status = 403 }
    elseif access.allowed then
        return request.is_in(r.client, access.allowed) or { status = 403 }
    end
end

function M.allows_source(r, access)
    local result = check_source(r, access)
    return result == nil or result == true
end

local function check_password(r, access, is_challenge)
    if access.basic and not is_challenge then
        return passwords.check(r, access.basic)
            or { status = 401, headers = { { "www-authenticate", 'Basic realm="' .. access.basic.realm .. '"' } } }
    end
end

local function ask(r, external)
    local to, authority, uri = subrequest.parse_url(r, external)
    if not to then
        return nil, {}
    end
    local set = {
        host = authority:match("^(.-):%d*$") or authority,
        ["x-auth-request-redirect"] = request.expand(r, external.redirect or "$request_uri"),
        ["x-forwarded-for"] = r.client,
        ["x-forwarded-proto"] = "",
        ["x-original-method"] = r.method,
        ["x-original-uri"] = external.method and r.uri or "",
        ["x-original-url"] = r.scheme .. "://" .. r.authority .. r.uri,
        ["x-real-ip"] = r.client,
        ["x-request-id"] = r.id,
        ["x-scheme"] = external.method and r.scheme or "",
        ["x-sent-from"] = "nginx-ingress-controller",
    }
    for name, value in pairs(r.client_headers or {}) do
        set[name] = value
    end
    for _, header in ipairs(external.set or {}) do
        set[header.name] = request.expand(r, header.value)
    end
    local message = { to = to, method = external.method or "GET", uri = uri, headers = r.headers, set = set, body = "" }
    local socket = subrequest.send(r, message)
    if not socket then
        return nil, {}
    end
    return subrequest.receive(socket)
end

local function check_external(r, access, is_challenge)
    local external = access.external
    if not external or is_challenge then
        return nil
    end
    local status, headers = ask(r, external)
    for _, cookie in ipairs(headers["set-cookie"] or {}) do
        filters.edit_response(r, external.always_sets_cookie and "add" or "add_if_good", "set-cookie", cookie)
    end
    if status == 401 or status == 403 then
        local challenge = status == 401 and headers["www-authenticate"]
        return { status = status, headers = challenge and { { "www-authenticate", challenge[1] } } or nil }
    elseif not status or status > 299 then
        request.stop(500, "the authentication service has failed")
    end
    for _, name in ipairs(external.copied or {}) do
        filters.set_header(r, name, headers[name] and table.concat(headers[name], ", "))
    end
    return true
end

local function pass(r, access, is_challenge)
    local denial
    for _, check in ipairs({ check_source, check_password, check_external }) do
        local result = check(r, access, is_challenge)
        if result == true and access.needs_any then
            denial = nil
            break
        elseif result and result ~= true and not (denial and denial.status == 401) then
            denial = result
        end
        if denial and not access.needs_any then
            break
        end
    end
    if denial and denial.status == 401 and access.sign_in then
        filters.redirect(r, { status = 302, location = access.sign_in, is_absolute = true })
    elseif denial then
        error(denial)
    elseif access.basic then
        filters.set_header(r, "authorization", nil)
    end
end

--- The backend trusts a login's headers, also if another check lets the request pass.
local function remove_login_headers(r, external)
    for _, name in ipairs(external and external.copied or {}) do
        filters.set_header(r, name, nil)
        filters.remove_other_spellings(r, name)
    end
end

function M.authorize(r)
    for _, guard in ipairs(r.guards) do
        local _ = r.headers -- as the client sent them
        remove_login_headers(r, guard.access and guard.access.external)
    end

    for _, guard in ipairs(r.guards) do
        if guard.access then
            r.names = guard.names
            pass(r, guard.access, guard.is_challenge)
            r.names = r.action.names
        end
    end
end

return M
