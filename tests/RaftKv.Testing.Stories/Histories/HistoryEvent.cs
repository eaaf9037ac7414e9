using System.Globalization;

namespace RaftKv.Testing.Histories;

/// <summary>One line of a history: who saw what, when.</summary>
/// <param name="at">Microseconds since the run began. Events are ordered by their position in the history, not by this time.</param>
/// <param name="actor">The client, watch or member; a client has one call open at a time.</param>
internal abstract class HistoryEvent(long at, string actor)
{
    /// <summary>Microseconds since the run began.</summary>
    public long At => at;

    /// <summary>The client, watch or member.</summary>
    public string Actor => actor;

    /// <summary>The rest of the line, after the time and the actor.</summary>
    protected abstract string Text { get; }

    /// <inheritdoc/>
    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{at} {actor} {Text}");
}

/// <summary>A client sent a request: <c>call put x 1</c>.</summary>
internal sealed class CallStarted(long at, string actor, StoreCall call) : HistoryEvent(at, actor)
{
    /// <summary>The request.</summary>
    public StoreCall Call => call;

    /// <inheritdoc/>
    protected override string Text => $"call {call}";
}

/// <summary>A client got a response: <c>ok 7 + .</c>.</summary>
internal sealed class CallAnswered(long at, string actor, StoreAnswer answer) : HistoryEvent(at, actor)
{
    /// <summary>The response.</summary>
    public StoreAnswer Answer => answer;

    /// <inheritdoc/>
    protected override string Text => $"ok {answer}";
}

/// <summary>A call failed: <c>failed</c> if it certainly had no effect, or <c>unknown</c> if it may have had one.</summary>
internal sealed class CallFailed(long at, string actor, bool mayHaveHappened) : HistoryEvent(at, actor)
{
    /// <summary>Whether the call may have taken effect, or may still.</summary>
    public bool MayHaveHappened => mayHaveHappened;

    /// <inheritdoc/>
    protected override string Text => mayHaveHappened ? "unknown" : "failed";
}

/// <summary>
/// A client got a response from a member with a corrupt state: <c>misled</c>. The call may take effect. It may even do so twice, because a member
/// that lost the client's session makes it retry.
/// </summary>
internal sealed class CallMisled(long at, string actor) : HistoryEvent(at, actor)
{
    /// <inheritdoc/>
    protected override string Text => "misled";
}

/// <summary>A watch of all keys started or resumed: <c>watch 5</c>.</summary>
internal sealed class WatchStarted(long at, string actor, long fromRevision) : HistoryEvent(at, actor)
{
    /// <summary>The first revision that the watch requested.</summary>
    public long FromRevision => fromRevision;

    /// <inheritdoc/>
    protected override string Text => $"watch {fromRevision}";
}

/// <summary>A watch delivered all changes through a revision: <c>batch 7 6:put:x:1 7:del:x</c>.</summary>
internal sealed class WatchDelivered(long at, string actor, long through, IReadOnlyList<HistoryChange> changes) : HistoryEvent(at, actor)
{
    /// <summary>The revision through which all changes have been delivered.</summary>
    public long Through => through;

    /// <summary>The changes, in the order of their delivery.</summary>
    public IReadOnlyList<HistoryChange> Changes => changes;

    /// <inheritdoc/>
    protected override string Text => string.Concat($"batch {through}", string.Concat(changes.Select(change => $" {change}")));
}

/// <summary>A watch failed because the history before a revision was compacted: <c>compacted 9</c>.</summary>
internal sealed class WatchRefused(long at, string actor, long compactedRevision) : HistoryEvent(at, actor)
{
    /// <summary>The oldest revision that is left.</summary>
    public long CompactedRevision => compactedRevision;

    /// <inheritdoc/>
    protected override string Text => $"compacted {compactedRevision}";
}

/// <summary>A member's whole state, as the test observed it: <c>state 9 5AF03C11 a=1,b=2</c>.</summary>
internal sealed class MemberState(long at, string actor, long revision, uint hash, IReadOnlyList<KeyValuePair<string, string>> pairs)
    : HistoryEvent(at, actor)
{
    /// <summary>The member's revision.</summary>
    public long Revision => revision;

    /// <summary>The hash of the member's history up to the revision.</summary>
    public uint Hash => hash;

    /// <summary>The member's current pairs, in key order.</summary>
    public IReadOnlyList<KeyValuePair<string, string>> Pairs => pairs;

    /// <inheritdoc/>
    protected override string Text => $"state {revision} {hash:X8} {StoreAnswer.Pairs(pairs)}";
}
