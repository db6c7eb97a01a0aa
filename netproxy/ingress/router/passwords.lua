-- Checks basic authentication against the hashes of an htpasswd file.
local meter = require("meter")
local request = require("request")

local M = {}

local KNOWN_MAX = 256
local PASSWORD_BYTES_MAX = 256
local ALPHABET = "./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"

--- Apache's variant of MD5-crypt, which is htpasswd's default. The C library lacks it.
local function apr1(c, password, salt)
    local sum = c:digest(password .. salt .. password, "md5")
    local text = password .. "$apr1$" .. salt .. sum:rep(#password // 16) .. sum:sub(1, #password % 16)
    local bits = #password
    while bits > 0 do
        text, bits = text .. (bits & 1 == 1 and "\0" or password:sub(1, 1)), bits >> 1
    end
    sum = c:digest(text, "md5")
    for i = 0, 999 do
        local middle = (i % 3 > 0 and salt or "") .. (i % 7 > 0 and password or "")
        sum = c:digest(i % 2 == 1 and password .. middle .. sum or sum .. middle .. password, "md5")
    end
    local digits = {}
    for _, group in ipairs({ { 1, 7, 13 }, { 2, 8, 14 }, { 3, 9, 15 }, { 4, 10, 16 }, { 5, 11, 6 }, { 12 } }) do
        local number = 0
        for _, at in ipairs(group) do
            number = number << 8 | sum:byte(at)
        end
        for _ = 0, #group do
            digits[#digits + 1], number = ALPHABET:sub((number & 63) + 1, (number & 63) + 1), number >> 6
        end
    end
    return "$apr1$" .. salt .. "$" .. table.concat(digits)
end

--- HAProxy checks the hashes of the C library, for a user that the controller has put into its list.
local function fits(r, user, password)
    local c, hash = r.txn.c, user.hash
    if user.listed_as then
        r.txn.http:req_set_header("authorization", "Basic " .. c:base64(user.listed_as .. ":" .. password))
        return request.is_true(r.txn.f:http_auth("passwords"))
    elseif hash:sub(1, 6) == "$apr1$" then
        return apr1(c, password, hash:match("^%$apr1%$([^$]*)"):sub(1, 8)) == hash
    elseif hash:sub(1, 7) == "{PLAIN}" then
        return c:sha1(password) == c:sha1(hash:sub(8))
    end
    local stored = c:b64dec(hash:match("^{S?SHA}(.*)")) or ""
    return c:sha1(password .. stored:sub(21)) == stored:sub(1, 20)
end

---@param basic {account: string, users: table[], known: table?, known_count: integer?}
function M.check(r, basic)
    local header = request.header(r, "authorization") or ""
    if basic.known and basic.known[header] then
        return true
    end
    local encoded = header:match("^[Bb][Aa][Ss][Ii][Cc] +(%S+)$")
    local name, password = (encoded and r.txn.c:b64dec(encoded) or ""):match("^([^:%z]*):([^%z]+)$")
    for _, user in ipairs(name and #password <= PASSWORD_BYTES_MAX and basic.users or {}) do
        if user.name == name then
            meter.await(basic.account)
            meter.charge(basic.account, user.cost_us / 1000)
            if not fits(r, user, password) then
                return false
            end
            if not basic.known or basic.known_count >= KNOWN_MAX then
                basic.known, basic.known_count = {}, 0
            end
            basic.known[header], basic.known_count = true, basic.known_count + 1
            return true
        end
    end
    return false
end

return M
