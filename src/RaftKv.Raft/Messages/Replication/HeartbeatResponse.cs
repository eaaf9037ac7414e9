using System.Diagnostics.CodeAnalysis;

namespace RaftKv.Raft.Messages;

/// <summary>Acknowledges a heartbeat. It also notifies a deposed leader of the newer term.</summary>
internal sealed class HeartbeatResponse : Message
{
    private long _round;
    private LogIndex? _durableIndex;

    /// <summary>Creates a message to be filled by an object initializer.</summary>
    public HeartbeatResponse()
        : base(MessageKind.HeartbeatResponse)
    {
    }

    [SetsRequiredMembers]
    internal HeartbeatResponse(in MessageHeader header)
        : base(MessageKind.HeartbeatResponse, header)
    {
    }

    /// <summary>The heartbeat's round, or 0 if the message confirms no round.</summary>
    public required long Round { get => _round; init => _round = value; }

    /// <summary>An index beyond which the sender has not flushed its log, or null if it does not say.</summary>
    public LogIndex? Durable { get => _durableIndex; init => _durableIndex = value; }

    internal void SetBody(long round, LogIndex? durableIndex) => (_round, _durableIndex) = (round, durableIndex);
}
