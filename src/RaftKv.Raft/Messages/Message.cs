using System.Diagnostics.CodeAnalysis;

namespace RaftKv.Raft.Messages;

/// <summary>
/// A message between members. The set of subclasses is fixed. A message is immutable and may be shared until its <see cref="Ready"/> is returned to
/// the core.
/// </summary>
public closed class Message
{
    private MessageHeader _header;
    private bool _isReturnedToPool;

    private protected Message(MessageKind kind) => Kind = kind;

    /// <summary>Creates a pooled message. The header and the body are set on each use.</summary>
    [SetsRequiredMembers]
    private protected Message(MessageKind kind, in MessageHeader header)
        : this(kind) => _header = header;

    /// <summary>The kind of message.</summary>
    public MessageKind Kind { get; }

    /// <summary>The group, sender, recipient and term.</summary>
    public required MessageHeader Header { get => _header; init => _header = value; }

    /// <summary>The group it belongs to.</summary>
    public GroupId Group => _header.Group;

    /// <summary>The sender.</summary>
    public NodeId From => _header.From;

    /// <summary>The recipient.</summary>
    public NodeId To => _header.To;

    /// <summary>The sender's term, or the term that a campaign would enter (<see cref="MessageHeader.Term"/>).</summary>
    public Term Term => _header.Term;

    /// <summary>The sender's disk identity, or 0 if it has none.</summary>
    public long Incarnation => _header.Incarnation;

    internal void ThrowIfReturnedToPool()
    {
        if (_isReturnedToPool)
            throw new InvalidOperationException($"This {Kind} was used after its {nameof(Ready)} was returned to the Raft core.");
    }

    /// <summary>Prepares a pooled message for its next use.</summary>
    internal void ResetHeaderForReuse(in MessageHeader header) => (_header, _isReturnedToPool) = (header, false);

    /// <summary>Marks the message as returned to the core, so that further use fails.</summary>
    internal void MarkReturnedToPool()
    {
        _isReturnedToPool = true;
        // Invalidate the header, so that a stale reference cannot be mistaken for a sent message.
        _header = _header with { To = NodeId.None, Term = new Term(-1) };
    }
}
