using RaftKv.Coordination;

namespace RaftKv.Watch;

/// <summary>The hub's state for one watch. While the watch waits, the hub's lock guards its mutable properties.</summary>
internal sealed class Watcher
{
    private bool _isRemoved;

    /// <param name="keys">The watched keys.</param>
    /// <param name="options">The watch's options.</param>
    /// <param name="nextRevision">The first revision to deliver.</param>
    public Watcher(KeyRange keys, WatchOptions options, long nextRevision)
    {
        (Keys, Options, NextRevision, RangeKey) = (keys, options, nextRevision, WatchRangeKey.Of(keys));
        WaitListNode = new LinkedListNode<Watcher>(this);
    }

    public KeyRange Keys { get; }

    public WatchOptions Options { get; }

    public WatchRangeKey RangeKey { get; }

    /// <summary>The first revision that has not been delivered.</summary>
    public long NextRevision { get; set; }

    /// <summary>
    /// Whether the watch started after the compacted revision, or has read a batch since. It may then read compacted revisions from the window.
    /// </summary>
    public bool HasPassedCompactionCheck { get; set; }

    /// <summary>The set to notify when the watch may have changes. Null for a standalone watch.</summary>
    public WatchSet? OwnerSet { get; init; }

    /// <summary>The watch's ID in its set.</summary>
    public long Id { get; init; }

    /// <summary>Whether the watch was removed from its set. It is set before the watch is removed from the hub's index.</summary>
    public bool IsRemoved
    {
        get => Volatile.Read(ref _isRemoved);
        set => Volatile.Write(ref _isRemoved, value);
    }

    /// <summary>For a standalone watch, completes when it may have changes. Null until it first waits.</summary>
    public TaskCompletionSource? WakeSignal { get; set; }

    /// <summary>The watch's node in a list of waiting watches.</summary>
    public LinkedListNode<Watcher> WaitListNode { get; }

    /// <summary>Notifies the consumer that the watch may have changes.</summary>
    public void Wake()
    {
        if (OwnerSet is null)
            WakeSignal!.TrySetResult();
        else
            OwnerSet.Wake(this);
    }

    /// <summary>Whether both watches get identical batches when they read from the same revision.</summary>
    public bool CanShareBatchWith(Watcher other) => RangeKey == other.RangeKey && Options.IncludePrevious == other.Options.IncludePrevious
        && Options.ExcludePuts == other.Options.ExcludePuts && Options.ExcludeDeletes == other.Options.ExcludeDeletes
        && Options.BatchBytesMax == other.Options.BatchBytesMax;

    public bool Accepts(WatchEvent change) => !(change.Kind == WatchEventKind.Put ? Options.ExcludePuts : Options.ExcludeDeletes);
}
