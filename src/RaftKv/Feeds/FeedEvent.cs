namespace RaftKv;

/// <summary>What an event of a feed tells its consumer.</summary>
public enum FeedEventKind : byte
{
    /// <summary>
    /// The feed starts over, because it had no cursor or cannot continue from it. Discard what you have. A <see cref="Put"/> for each existing key
    /// follows, unless <see cref="FeedOptions.ChangesOnly"/> is set. If that outlasts the history, the last change of each key comes in between.
    /// </summary>
    Reset = 1,

    /// <summary>A key has a new value, or existed at the last reset.</summary>
    Put = 2,

    /// <summary>A key was deleted.</summary>
    Delete = 3,

    /// <summary>
    /// Everything up to <see cref="FeedEvent.Revision"/> has been delivered. It follows the existing keys of a reset, and then repeats, so that the
    /// cursor advances while the keys do not change.
    /// </summary>
    Progress = 4,
}

/// <summary>One event of a feed, with the cursor that resumes after it.</summary>
public sealed class FeedEvent
{
    /// <summary>The kind of event.</summary>
    public required FeedEventKind Kind { get; init; }

    /// <summary>An opaque text that resumes the feed after this event, on any member or client. It is safe in a URL or a header.</summary>
    public required string Cursor { get; init; }

    /// <summary>The revision of the put or the delete. For the other kinds, the revision that the feed has reached.</summary>
    public required long Revision { get; init; }

    /// <summary>The key of a put or a delete. Empty for the other kinds.</summary>
    public ReadOnlyMemory<byte> Key { get; init; }

    /// <inheritdoc cref="KeyValue.KeyText"/>
    public string KeyText => KeyTextDecoder.Decode(Key.Span);

    /// <summary>The key-value pair of a put. Null for the other kinds.</summary>
    public KeyValue? Current { get; init; }
}
