using System.Text;
using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Records;

/// <summary>
/// Small named values beside the keys, replicated as they are, but without revisions, history or watches: what a layer above the store keeps for
/// itself, such as its users, roles, alarms and schedules. They travel with state and backups.
/// </summary>
public sealed class StoreRecords
{
    /// <summary>The longest name, in bytes of UTF-8.</summary>
    public const int NameBytesMax = 120;

    private const int PageRecords = 1024;

    private readonly StoreReader _reader;
    private readonly StoreProposer _proposer;

    internal StoreRecords(StoreReader reader, StoreProposer proposer) => (_reader, _proposer) = (reader, proposer);

    /// <summary>Rises whenever a record may have changed on this member. It starts anew when the store is opened.</summary>
    /// <remarks>To keep a copy of a record, note this number before reading it. The copy is current for as long as the number stays.</remarks>
    public long Generation => _reader.RecordGeneration;

    /// <summary>Reads a record; null when there is none.</summary>
    /// <param name="name">Its name.</param>
    /// <param name="serializable">Whether this member answers from what it has, possibly stale; default false. See <see cref="ReadOptions"/>.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public async ValueTask<StoreRecord?> GetAsync(string name, bool serializable = false, CancellationToken cancellationToken = default)
    {
        byte[] blob = BlobNames.Record(NameOf(name));
        await FreshenAsync(serializable, cancellationToken).InPlace();
        return _reader.Read(snapshot => snapshot.GetBlob(blob)) is { } found ? StoredRecords.Read(name, found) : null;
    }

    /// <summary>Reads all records whose names begin with a text, in the order of their names' bytes.</summary>
    /// <param name="prefix">The text; default empty, for all.</param>
    /// <param name="serializable">Whether this member answers from what it has, possibly stale; default false.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public async ValueTask<IReadOnlyList<StoreRecord>> ListAsync(
        string prefix = "", bool serializable = false, CancellationToken cancellationToken = default)
    {
        byte[] blobs = BlobNames.Record(KeyRange.Bytes(prefix));
        await FreshenAsync(serializable, cancellationToken).InPlace();
        return _reader.Read(snapshot => List(snapshot, blobs));
    }

    /// <summary>Changes records, all at once or none.</summary>
    /// <param name="changes">At least one; each names another record.</param>
    /// <param name="cancellationToken">Ends the wait; the change may still happen.</param>
    /// <returns>The version that those records have now; null when one of them had another than was asked for, and nothing was changed.</returns>
    /// <exception cref="InvalidRequestException">A name is empty, too long or there twice, or the change is too large; nothing was sent.</exception>
    /// <exception cref="RaftKvException">It failed; <see cref="RaftKvException.Outcome"/> says whether it happened.</exception>
    public async ValueTask<long?> ChangeAsync(IReadOnlyList<RecordChange> changes, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(changes);
        HashSet<string> names = [];
        foreach (RecordChange change in changes)
        {
            NameOf(change.Name);
            if (!names.Add(change.Name))
                throw new InvalidRequestException(RequestError.DuplicateKey, $"The record '{change.Name}' is to be changed twice at once.");
        }
        StoreResult result = await _proposer.AskAsync(new ChangeRecordsCommand(changes), cancellationToken).InPlace();
        return result.Status == StoreStatus.RecordChanged ? null : StoreProposer.Accept(result).Number;
    }

    private static byte[] NameOf(string name)
    {
        byte[] bytes = KeyRange.Bytes(name);
        return bytes.Length switch
        {
            0 => throw new InvalidRequestException(RequestError.KeyEmpty, "A record's name is empty."),
            > NameBytesMax => throw new InvalidRequestException(
                RequestError.KeyTooLong, $"A record's name has {bytes.Length} bytes in UTF-8, the limit is {NameBytesMax}."),
            _ => bytes,
        };
    }

    private static List<StoreRecord> List(MvccReadTransaction snapshot, byte[] prefix)
    {
        List<StoreRecord> records = [];
        ReadOnlyMemory<byte> after = default;
        while (true)
        {
            IReadOnlyList<NamedBlob> page = snapshot.ListBlobs(prefix, after.Span, PageRecords);
            records.AddRange(page.Select(blob => StoredRecords.Read(Encoding.UTF8.GetString(BlobNames.RecordOf(blob.Name.Span)), blob.Value)));
            if (page.Count < PageRecords)
                return records;
            after = page[^1].Name;
        }
    }

    private ValueTask FreshenAsync(bool serializable, CancellationToken cancellationToken) =>
        serializable ? ValueTask.CompletedTask : _reader.BarrierAsync(cancellationToken);
}
