using RaftKv.Calls;
using RaftKv.Machine;
using RaftKv.Storage.Mvcc;

namespace RaftKv;

/// <summary>Reads a snapshot of a range of any size, in parts. It is not thread-safe, and its calls may block on disk reads.</summary>
/// <remarks>
/// Dispose it promptly, because the store cannot reuse the snapshot's space while it is open. Its calls throw <see cref="RaftKvException"/> after the
/// member has stopped. They fail with <see cref="RaftKvError.Busy"/> if the member's store was replaced by a snapshot from another member.
/// </remarks>
public sealed class RangeReader : IDisposable
{
    private const int KeyScanBatchBytes = 64 * 1024;

    private readonly StoreReader _reader;
    private readonly MvccStore _store;
    private readonly MvccReadTransaction _view;
    private readonly KeyRange _keyRange;
    private readonly RangeOptions _options;
    private KeyRange? _remainingRange;
    private long _returnedCount;
    private long? _totalKeyCount;

    internal RangeReader(StoreReader reader, MvccStore store, KeyRange keyRange, RangeOptions options)
    {
        (_reader, _store, _keyRange, _options, _view) = (reader, store, keyRange, options, store.BeginRead());
        Revision = _view.Revision;
        Rewind();
        if (options.Revision <= 0 || (options.Revision <= Revision && options.Revision >= _view.CompactedRevision))
            return;
        using (_view)
            StoreReader.EnsureReadable(options.Revision > Revision ? RevisionStatus.Future : RevisionStatus.Compacted, options.Revision, _view);
    }

    /// <summary>The store revision of the snapshot.</summary>
    public long Revision { get; }

    /// <summary>Whether all pairs were read.</summary>
    public bool IsDone => _remainingRange is null;

    /// <summary>Whether the range has more keys than the limit allowed to return. Valid once <see cref="IsDone"/> is true.</summary>
    public bool More { get; private set; }

    /// <summary>Counts the keys in the range, ignoring the limit and the revision filters.</summary>
    public long Count() => _totalKeyCount ??= RunQuery(MvccQueryAdapter.CreateCountQuery(_keyRange, _options.Revision)).Count;

    /// <summary>Reads the next pairs. It returns at least one pair, unless none are left.</summary>
    /// <param name="bytesMax">The maximum size of the result, counting keys, values and 64 bytes per pair.</param>
    public IReadOnlyList<KeyValue> Read(int bytesMax)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(bytesMax);
        return MvccQueryAdapter.ToPairs(ReadNextPage(_options.KeysOnly, bytesMax));
    }

    /// <summary>Reads the next pairs into a buffer, which allocates less. The pairs are valid until you reuse the buffer.</summary>
    /// <param name="buffer">
    /// Its length limits the result, as in <see cref="Read(int)"/>. If the first pair does not fit, it is allocated separately.
    /// </param>
    public IReadOnlyList<KeyValue> Read(Memory<byte> buffer)
    {
        ArgumentOutOfRangeException.ThrowIfZero(buffer.Length, nameof(buffer));
        return MvccQueryAdapter.ToPairs(ReadNextPage(_options.KeysOnly, buffer.Length, buffer));
    }

    /// <summary>Visits the remaining pairs without reading their values, so that you can compute the total size in advance.</summary>
    /// <param name="visit">Receives each pair without its value, and the length of that value.</param>
    public void Skim(Action<KeyValue, int> visit)
    {
        ArgumentNullException.ThrowIfNull(visit);
        while (!IsDone)
        {
            foreach (Storage.Mvcc.KeyValue pair in ReadNextPage(keysOnly: true, KeyScanBatchBytes))
                visit(MvccQueryAdapter.ToPair(pair), _options.KeysOnly ? 0 : (int)pair.ValueLength);
        }
    }

    /// <summary>Goes back to the first pair.</summary>
    public void Rewind() => (_remainingRange, _returnedCount) = (_options.CountOnly ? null : _keyRange, 0);

    /// <summary>Releases the snapshot.</summary>
    public void Dispose() => _view.Dispose();

    private IReadOnlyList<Storage.Mvcc.KeyValue> ReadNextPage(bool keysOnly, int bytesMax, Memory<byte> buffer = default)
    {
        if (_remainingRange is not { } remainingRange)
            return [];
        long limit = _options.Limit > 0 ? _options.Limit - _returnedCount : 0;
        Storage.Mvcc.RangeResult page = RunQuery(MvccQueryAdapter.CreateNextPageQuery(remainingRange, _options, limit, keysOnly, bytesMax, buffer));
        _returnedCount += page.Items.Count;
        _remainingRange = page.IsCut ? remainingRange.RemainderAfter(page.Items[^1].Key) : null;
        More = page is { IsCut: false, More: true };
        if (IsDone && !More && !_options.HasRevisionFilter)
            _totalKeyCount = _returnedCount;
        return page.Items;
    }

    private Storage.Mvcc.RangeResult RunQuery(RangeQuery query) => _reader.WithPinnedStore(store => store == _store
        ? ThrowIfValueDropped(_view.Range(query))
        : throw new RaftKvException(
            "The range read was interrupted, because the store was replaced by a snapshot from another member.", WriteOutcome.NotApplied)
        {
            Error = RaftKvError.Busy,
        });

    // Throws if a value was dropped from the history. This applies to Skim too, which reads no values but reports their lengths.
    private Storage.Mvcc.RangeResult ThrowIfValueDropped(Storage.Mvcc.RangeResult result)
    {
        if (!_options.KeysOnly)
            DroppedValueDetector.ThrowIfDropped(_view, _options.Revision, result.Items);
        return result;
    }
}
