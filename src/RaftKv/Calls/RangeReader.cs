using RaftKv.Calls;
using RaftKv.Machine;
using RaftKv.Storage.Mvcc;

namespace RaftKv;

/// <summary>A range of any size as of one moment, read in parts. For one caller at a time; its calls may wait for the disk.</summary>
/// <remarks>
/// Until it is disposed of, the space that is freed in the store meanwhile is not used again. Its calls throw <see cref="RaftKvException"/> once the
/// member has stopped, and with <see cref="RaftKvError.Busy"/> when its store was replaced by another member's.
/// </remarks>
public sealed class RangeReader : IDisposable
{
    private const int KeyBytesAtOnce = 64 * 1024;

    private readonly StoreReader _reader;
    private readonly MvccStore _store;
    private readonly MvccReadTransaction _view;
    private readonly KeyRange _keys;
    private readonly RangeOptions _options;
    private KeyRange? _rest;
    private long _given;
    private long? _count;

    internal RangeReader(StoreReader reader, MvccStore store, KeyRange keys, RangeOptions options)
    {
        (_reader, _store, _keys, _options, _view) = (reader, store, keys, options, store.BeginRead());
        Revision = _view.Revision;
        Rewind();
        if (options.Revision <= 0 || (options.Revision <= Revision && options.Revision >= _view.CompactedRevision))
            return;
        using (_view)
            StoreReader.Require(options.Revision > Revision ? RevisionStatus.Future : RevisionStatus.Compacted, options.Revision, _view);
    }

    /// <summary>The store's revision at that moment.</summary>
    public long Revision { get; }

    /// <summary>Whether all pairs were read.</summary>
    public bool IsDone => _rest is null;

    /// <summary>Whether the limit cut something off; known once <see cref="IsDone"/>.</summary>
    public bool More { get; private set; }

    /// <summary>Counts the keys of the range, before limit and bounds.</summary>
    public long Count() => _count ??= Find(Queries.Count(_keys, _options.Revision)).Count;

    /// <summary>Reads the next pairs: one at least, unless there are no more.</summary>
    /// <param name="bytesMax">The most for keys and values, and 64 bytes for each pair.</param>
    public IReadOnlyList<KeyValue> Read(int bytesMax)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(bytesMax);
        return Queries.Pairs(Next(_options.KeysOnly, bytesMax));
    }

    /// <summary>The same into the caller's memory, which leaves less garbage. The pairs are good until that is used again.</summary>
    /// <param name="buffer">Its length bounds them as in <see cref="Read(int)"/>. A first pair that is longer gets memory of its own.</param>
    public IReadOnlyList<KeyValue> Read(Memory<byte> buffer)
    {
        ArgumentOutOfRangeException.ThrowIfZero(buffer.Length, nameof(buffer));
        return Queries.Pairs(Next(_options.KeysOnly, buffer.Length, buffer));
    }

    /// <summary>Goes through the pairs that are left without reading their values, for who must know the size of the whole beforehand.</summary>
    /// <param name="visit">Takes each pair without its value, and the length that the value has when it is read.</param>
    public void Skim(Action<KeyValue, int> visit)
    {
        ArgumentNullException.ThrowIfNull(visit);
        while (!IsDone)
        {
            foreach (Storage.Mvcc.KeyValue pair in Next(keysOnly: true, KeyBytesAtOnce))
                visit(Queries.Pair(pair), _options.KeysOnly ? 0 : (int)pair.ValueLength);
        }
    }

    /// <summary>Goes back to the first pair.</summary>
    public void Rewind() => (_rest, _given) = (_options.CountOnly ? null : _keys, 0);

    /// <summary>Lets go of that moment.</summary>
    public void Dispose() => _view.Dispose();

    private IReadOnlyList<Storage.Mvcc.KeyValue> Next(bool keysOnly, int bytesMax, Memory<byte> buffer = default)
    {
        if (_rest is not { } rest)
            return [];
        long limit = _options.Limit > 0 ? _options.Limit - _given : 0;
        Storage.Mvcc.RangeResult part = Find(Queries.Part(rest, _options, limit, keysOnly, bytesMax, buffer));
        _given += part.Items.Count;
        _rest = part.IsCut ? rest.After(part.Items[^1].Key) : null;
        More = part is { IsCut: false, More: true };
        if (IsDone && !More && !_options.IsBounded)
            _count = _given;
        return part.Items;
    }

    private Storage.Mvcc.RangeResult Find(RangeQuery query) => _reader.Use(store => store == _store
        ? _view.Range(query)
        : throw new RaftKvException("The store was replaced by another member's while the range was read.", WriteOutcome.NotApplied)
        {
            Error = RaftKvError.Busy,
        });
}
