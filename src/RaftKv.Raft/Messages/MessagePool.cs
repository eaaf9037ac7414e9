using RaftKv.Raft.Log;

namespace RaftKv.Raft.Messages;

/// <summary>Creates the frequent kinds of messages, and reuses returned instances where possible.</summary>
/// <param name="busyCores">For how many busy cores it has room.</param>
internal sealed class MessagePool(int busyCores)
{
    // The pool size for each kind and core. It covers a group's messages in flight at typical latency.
    private const int MessagesPerKindMax = 128;

    private BoundedPool<AppendRequest> _appendRequests = new(busyCores * MessagesPerKindMax);
    private BoundedPool<AppendResponse> _appendResponses = new(busyCores * MessagesPerKindMax);
    private BoundedPool<Heartbeat> _heartbeats = new(busyCores * MessagesPerKindMax);
    private BoundedPool<HeartbeatResponse> _heartbeatResponses = new(busyCores * MessagesPerKindMax);

    public AppendRequest RentAppendRequest(in MessageHeader header, LogPosition previous, LogIndex commitIndex, in EntrySlice slice)
    {
        AppendRequest message = _appendRequests.TakeOrNull() ?? new AppendRequest(header);
        message.ResetHeaderForReuse(header);
        message.SetBody(previous, commitIndex, in slice);
        return message;
    }

    public AppendResponse RentAppendResponse(in MessageHeader header, LogIndex matchIndex)
    {
        AppendResponse message = _appendResponses.TakeOrNull() ?? new AppendResponse(header);
        message.ResetHeaderForReuse(header);
        message.SetBody(matchIndex);
        return message;
    }

    public Heartbeat RentHeartbeat(in MessageHeader header, LogIndex commitIndex, long round, bool quiesce)
    {
        Heartbeat message = _heartbeats.TakeOrNull() ?? new Heartbeat(header);
        message.ResetHeaderForReuse(header);
        message.SetBody(commitIndex, round, quiesce);
        return message;
    }

    public HeartbeatResponse RentHeartbeatResponse(in MessageHeader header, long round, LogIndex? durableIndex = null)
    {
        HeartbeatResponse message = _heartbeatResponses.TakeOrNull() ?? new HeartbeatResponse(header);
        message.ResetHeaderForReuse(header);
        message.SetBody(round, durableIndex);
        return message;
    }

    /// <summary>Returns a message to the pool. Rare kinds are left to the garbage collector.</summary>
    public void Return(Message message)
    {
        message.MarkReturnedToPool();
        switch (message)
        {
            case AppendRequest append:
                append.ReleaseEntries();
                _appendRequests.Add(append);
                break;
            case AppendResponse appendResponse:
                _appendResponses.Add(appendResponse);
                break;
            case Heartbeat heartbeat:
                _heartbeats.Add(heartbeat);
                break;
            case HeartbeatResponse response:
                _heartbeatResponses.Add(response);
                break;
            default:
                break;
        }
    }
}
