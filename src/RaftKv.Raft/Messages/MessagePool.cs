using RaftKv.Raft.Log;

namespace RaftKv.Raft.Messages;

/// <summary>Creates the frequent kinds of messages, and reuses returned instances where possible.</summary>
internal sealed class MessagePool(RaftOptions options)
{
    // The pool size for each kind. It covers a group's messages in flight at typical latency. A larger pool would waste memory in idle groups.
    private const int MessagesPerKindMax = 128;

    private BoundedPool<AppendRequest> _appendRequests = new(MessagesPerKindMax);
    private BoundedPool<AppendResponse> _appendResponses = new(MessagesPerKindMax);
    private BoundedPool<Heartbeat> _heartbeats = new(MessagesPerKindMax);
    private BoundedPool<HeartbeatResponse> _heartbeatResponses = new(MessagesPerKindMax);

    public AppendRequest RentAppendRequest(NodeId to, Term term, LogPosition previous, LogIndex commitIndex, in EntrySlice slice)
    {
        AppendRequest message = _appendRequests.TakeOrNull() ?? new AppendRequest(options);
        message.ResetHeaderForReuse(to, term);
        message.SetBody(previous, commitIndex, in slice);
        return message;
    }

    public AppendResponse RentAppendResponse(NodeId to, Term term, LogIndex matchIndex)
    {
        AppendResponse message = _appendResponses.TakeOrNull() ?? new AppendResponse(options);
        message.ResetHeaderForReuse(to, term);
        message.SetBody(matchIndex);
        return message;
    }

    public Heartbeat RentHeartbeat(NodeId to, Term term, LogIndex commitIndex, long round, bool quiesce)
    {
        Heartbeat message = _heartbeats.TakeOrNull() ?? new Heartbeat(options);
        message.ResetHeaderForReuse(to, term);
        message.SetBody(commitIndex, round, quiesce);
        return message;
    }

    public HeartbeatResponse RentHeartbeatResponse(NodeId to, Term term, long round)
    {
        HeartbeatResponse message = _heartbeatResponses.TakeOrNull() ?? new HeartbeatResponse(options);
        message.ResetHeaderForReuse(to, term);
        message.SetBody(round);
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
