-- A process that a reload has replaced gets no more updates, but still has open connections. It asks the newest
-- process, which has taken over the internal socket.
local request = require("request")
local subrequest = require("subrequest")

local M = {}

--- Returns "none" for a key that the table lacks, and nil if the successor has exited or has no such table.
---@param table_name "guards"|"routes"|"relays"
---@param key string
function M.look_up(table_name, key)
    local socket = subrequest.send({ headers = {} }, {
        to = { backend = table_name },
        method = "GET",
        uri = "/?" .. request.encode_component(key),
        headers = {},
        set = { host = table_name },
        body = "",
    })
    if not socket then
        return nil
    end

    local status, headers = subrequest.receive(socket)
    return status == 200 and headers["x-entry"] and headers["x-entry"][1] or nil
end

return M
