-- Matches users' regular expressions with HAProxy's PCRE2, within a limit on the steps of one match.
local meter = require("meter")
local request = require("request")

local M = {}

local STEPS_MAX = 20000
local SUBJECT_BYTES_MAX = 8192 -- as nginx's request line
local FREE_MS = 0.05

-- HAProxy reports an exceeded limit as a mismatch, which would pass the request to a wider rule. The empty alternative
-- makes every finished match a success. HAProxy also omits all groups after an unset one, so the first of two
-- repetitions sets all nine.
local WRAPPER = "(*LIMIT_MATCH=%d)^(?:(?|(?(9)(*F))()()()()()()()()()|(?(9)|(*F))%s){2}|)"

local function compile(pattern)
    local body = "(?:" .. pattern.text .. ")"
    if pattern.anchor == "whole" then
        body = body .. "\\z"
    elseif pattern.anchor == nil then
        body = "(?s:.*?)" .. body
    elseif pattern.text:find("|", 1, true) then -- nginx's ^ binds only the first alternative
        body = "(?s:.*?)(?:^" .. pattern.text .. ")"
    end
    local is_valid, regex = Regex.new(WRAPPER:format(STEPS_MAX, body), not pattern.ignores_case)
    return is_valid and regex
end

local function timed(regex, subject)
    local began = os.clock()
    local is_finished, groups = regex:match(subject)
    return (os.clock() - began) * 1000, is_finished, groups
end

--- Returns the groups, of which the first is at index 2, or nil.
---@param pattern {text: string, account: string, anchor: "start"|"whole"|nil, ignores_case: boolean?, regex: any}
---@param subject string
function M.match(pattern, subject)
    if pattern.regex == nil then
        pattern.regex = compile(pattern)
    end
    if not pattern.regex then
        request.stop(500, "a regular expression of this host is invalid")
    elseif #subject > SUBJECT_BYTES_MAX then
        request.stop(414, "the text is too long for a regular expression")
    end
    meter.await(pattern.account)
    local cost_ms, is_finished, groups = timed(pattern.regex, subject)
    if cost_ms > FREE_MS then -- the clock also counts other threads, so a second run confirms the cost
        cost_ms = math.min(cost_ms, (timed(pattern.regex, subject)))
    end
    if cost_ms > FREE_MS then
        meter.charge(pattern.account, 2 * cost_ms)
    end
    if not is_finished then
        request.stop(500, "a regular expression of this host has exceeded its limit")
    end
    return #groups > 1 and groups or nil
end

return M
