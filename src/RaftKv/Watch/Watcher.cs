using RaftKv.Coordination;

namespace RaftKv.Watch;

/// <summary>One watch, as the hub knows it. The hub's lock guards what changes while it waits.</summary>
internal sealed class Watcher
{
    private bool _isOver;

    /// <param name="keys">The keys it watches.</param>
    /// <param name="options">What it wants of them.</param>
    /// <param name="next">The first revision to give it.</param>
    public Watcher(KeyRange keys, WatchOptions options, long next)
    {
        (Keys, Options, Next, Name) = (keys, options, next, WatchName.Of(keys));
        Place = new LinkedListNode<Watcher>(this);
    }

    public KeyRange Keys { get; }

    public WatchOptions Options { get; }

    public WatchName Name { get; }

    /// <summary>The first revision that it was not given.</summary>
    public long Next { get; set; }

    /// <summary>Whether its first revision was in the history when it began, or it has been served since.</summary>
    public bool HasBegun { get; set; }

    /// <summary>The set that it belongs to, which is told when there may be something for it; null for a watch by itself.</summary>
    public WatchSet? Set { get; init; }

    /// <summary>Its number in the set.</summary>
    public long Id { get; init; }

    /// <summary>Whether it was taken out of its set. Set before it is taken out of the hub's index.</summary>
    public bool IsOver
    {
        get => Volatile.Read(ref _isOver);
        set => Volatile.Write(ref _isOver, value);
    }

    /// <summary>Completed when there may be something for a watch by itself; null while it does not wait.</summary>
    public TaskCompletionSource? Waiting { get; set; }

    /// <summary>Its place among the waiting.</summary>
    public LinkedListNode<Watcher> Place { get; }

    /// <summary>Tells whoever follows it that there may be something for it.</summary>
    public void Wake()
    {
        if (Set is null)
            Waiting!.TrySetResult();
        else
            Set.Wake(this);
    }

    /// <summary>Whether both get the same batches when they go on from the same revision.</summary>
    public bool IsLike(Watcher other) => Name == other.Name && Options.IncludePrevious == other.Options.IncludePrevious
        && Options.ExcludePuts == other.Options.ExcludePuts && Options.ExcludeDeletes == other.Options.ExcludeDeletes
        && Options.BatchBytesMax == other.Options.BatchBytesMax;

    public bool Wants(WatchEvent change) => !(change.Kind == WatchEventKind.Put ? Options.ExcludePuts : Options.ExcludeDeletes);
}
