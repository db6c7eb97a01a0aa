-- Calls single functions of the router inside HAProxy, with arguments from headers; router.py sends them.
local access = require("access")
local passwords = require("passwords")
local request = require("request")

local functions = {}

function functions.password(r)
    local user = { name = "ann", hash = request.header(r, "hash"), cost_us = 0 }
    return passwords.check(r, { account = "test", users = { user } })
end

function functions.intermediates(r)
    return access.count_intermediates(r.txn.c:b64dec(request.header(r, "chain")))
end

core.register_action("call", { "http-req" }, function(txn)
    local r = request.new(txn, "", true)
    txn:done({ status = 200, body = tostring(functions[r.path:sub(2)](r)) })
end)
