using RaftKv.Coordination;

namespace RaftKv.Watch;

/// <summary>The hub's state for one watch. While the watch waits, the hub's lock guards its mutable properties.</summary>
internal sealed class Watcher
{
    private bool _isOver;

    /// <param name="keys">The watched keys.</param>
    /// <param name="options">The watch's options.</param>
    /// <param name="next">The first revision to deliver.</param>
    public Watcher(KeyRange keys, WatchOptions options, long next)
    {
        (Keys, Options, Next, Name) = (keys, options, next, WatchName.Of(keys));
        Place = new LinkedListNode<Watcher>(this);
    }

    public KeyRange Keys { get; }

    public WatchOptions Options { get; }

    public WatchName Name { get; }

    /// <summary>The first revision that has not been delivered.</summary>
    public long Next { get; set; }

    /// <summary>
    /// Whether the watch started after the compacted revision, or has read a batch since. It may then read compacted revisions from the window.
    /// </summary>
    public bool HasBegun { get; set; }

    /// <summary>The set to notify when the watch may have changes. Null for a standalone watch.</summary>
    public WatchSet? Set { get; init; }

    /// <summary>The watch's ID in its set.</summary>
    public long Id { get; init; }

    /// <summary>Whether the watch was removed from its set. It is set before the watch is removed from the hub's index.</summary>
    public bool IsOver
    {
        get => Volatile.Read(ref _isOver);
        set => Volatile.Write(ref _isOver, value);
    }

    /// <summary>For a standalone watch, completes when it may have changes. Null until it first waits.</summary>
    public TaskCompletionSource? Waiting { get; set; }

    /// <summary>The watch's node in a list of waiting watches.</summary>
    public LinkedListNode<Watcher> Place { get; }

    /// <summary>Notifies the consumer that the watch may have changes.</summary>
    public void Wake()
    {
        if (Set is null)
            Waiting!.TrySetResult();
        else
            Set.Wake(this);
    }

    /// <summary>Whether both watches get identical batches when they read from the same revision.</summary>
    public bool IsLike(Watcher other) => Name == other.Name && Options.IncludePrevious == other.Options.IncludePrevious
        && Options.ExcludePuts == other.Options.ExcludePuts && Options.ExcludeDeletes == other.Options.ExcludeDeletes
        && Options.BatchBytesMax == other.Options.BatchBytesMax;

    public bool Wants(WatchEvent change) => !(change.Kind == WatchEventKind.Put ? Options.ExcludePuts : Options.ExcludeDeletes);
}
