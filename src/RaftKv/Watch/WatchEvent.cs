using RaftKv.Machine;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Watch;

/// <summary>What happened to a key.</summary>
public enum WatchEventKind : byte
{
    /// <summary>The key was created or updated.</summary>
    Put = 1,

    /// <summary>The key was deleted.</summary>
    Delete = 2,
}

/// <summary>One change of one key.</summary>
public sealed class WatchEvent
{
    private WatchEvent? _withoutPrevious;

    /// <summary>The kind of change.</summary>
    public required WatchEventKind Kind { get; init; }

    /// <summary>The key.</summary>
    public required ReadOnlyMemory<byte> Key { get; init; }

    /// <summary>The revision of the change. All changes of one transaction have the same revision.</summary>
    public required long Revision { get; init; }

    /// <summary>The key-value pair after a put, or null for a delete.</summary>
    public KeyValue? Current { get; init; }

    /// <summary>
    /// The key-value pair before the change. Null if <see cref="WatchOptions.IncludePrevious"/> is not set, the key did not exist, or that version
    /// was compacted.
    /// </summary>
    public KeyValue? Previous { get; init; }

    /// <summary>A copy without the previous pair, for watches that did not request it.</summary>
    internal WatchEvent WithoutPrevious => _withoutPrevious ??= new WatchEvent { Kind = Kind, Key = Key, Revision = Revision, Current = Current };

    internal static WatchEventKind KindOf(ChangeKind kind) => kind == ChangeKind.Put ? WatchEventKind.Put : WatchEventKind.Delete;

    /// <summary>Converts a change from the storage engine to an event.</summary>
    internal static WatchEvent Of(StoreChange change) => new()
    {
        Kind = KindOf(change.Kind),
        Key = change.Current.Key,
        Revision = change.Revision,
        Current = change.Kind == ChangeKind.Put ? MvccQueryAdapter.ToPair(change.Current) : null,
        Previous = change.Previous is null ? null : MvccQueryAdapter.ToPair(change.Previous),
    };
}
