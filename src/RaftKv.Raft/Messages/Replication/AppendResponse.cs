using System.Diagnostics.CodeAnalysis;

namespace RaftKv.Raft.Messages;

/// <summary>Acknowledges entries. It is sent only after they are durable, or a crash could lose a committed entry (Raft figure 2).</summary>
internal sealed class AppendResponse : Message
{
    private LogIndex _matchIndex;

    /// <summary>Creates a message to be filled by an object initializer.</summary>
    public AppendResponse()
        : base(MessageKind.AppendResponse)
    {
    }

    [SetsRequiredMembers]
    internal AppendResponse(in MessageHeader header)
        : base(MessageKind.AppendResponse, header)
    {
    }

    /// <summary>The log up to this entry equals the leader's and is durable.</summary>
    public required LogIndex Match { get => _matchIndex; init => _matchIndex = value; }

    internal void SetBody(LogIndex matchIndex) => _matchIndex = matchIndex;
}
