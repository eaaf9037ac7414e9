using System.Runtime.CompilerServices;
using System.Text;
using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Records;

/// <summary>
/// Small named values outside the key space, for libraries that build on the store. The etcd server keeps its users and roles in them. Records are
/// replicated and backed up, but have no revisions, history or watches.
/// </summary>
public sealed class StoreRecords
{
    /// <summary>The maximum length of a name, in bytes of UTF-8.</summary>
    public const int NameBytesMax = 120;

    private const int RecordsPerPage = 1024;

    private readonly StoreReader _reader;
    private readonly StoreProposer _proposer;

    internal StoreRecords(StoreReader reader, StoreProposer proposer) => (_reader, _proposer) = (reader, proposer);

    /// <summary>A number that increases whenever a record may have changed on this member. It restarts when the store is opened.</summary>
    /// <remarks>To cache a record, read this number first, and then the record. The cached record is current until the number changes.</remarks>
    public long Generation => _reader.RecordChangeGeneration;

    /// <summary>Reads a record. Returns null if the record does not exist.</summary>
    /// <param name="name">The record's name.</param>
    /// <param name="serializable">Whether to read the local copy, which may be stale. Default false. See <see cref="ReadOptions"/>.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<StoreRecord?> GetAsync(string name, bool serializable = false, CancellationToken cancellationToken = default)
    {
        byte[] blobName = BlobNames.ForRecord(ValidateAndEncodeName(name));
        await PrepareReadAsync(serializable, cancellationToken).InPlace();
        return _reader.Read(snapshot => snapshot.GetBlob(blobName)) is { } blob ? StoredRecordTable.Decode(name, blob) : null;
    }

    /// <summary>Reads all records whose names have a prefix, sorted by the bytes of their names.</summary>
    /// <param name="prefix">The prefix. Default empty, for all records.</param>
    /// <param name="serializable">Whether to read the local copy, which may be stale. Default false. See <see cref="ReadOptions"/>.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<IReadOnlyList<StoreRecord>> ListAsync(
        string prefix = "", bool serializable = false, CancellationToken cancellationToken = default)
    {
        byte[] blobPrefix = BlobNames.ForRecord(KeyRange.ToUtf8(prefix));
        await PrepareReadAsync(serializable, cancellationToken).InPlace();
        return _reader.Read(snapshot => List(snapshot, blobPrefix));
    }

    /// <summary>Changes several records atomically.</summary>
    /// <param name="changes">One or more changes, each for a different record.</param>
    /// <param name="cancellationToken">Cancels the wait. The change may still happen.</param>
    /// <returns>The new version of the records. Null if a record did not have the required version, in which case nothing was changed.</returns>
    /// <exception cref="InvalidRequestException">
    /// A name is empty, too long or duplicated, or the change is too large. Nothing was changed.
    /// </exception>
    /// <exception cref="RaftKvException">The call failed. <see cref="RaftKvException.Outcome"/> reports whether the change was applied.</exception>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<long?> ChangeAsync(IReadOnlyList<RecordChange> changes, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(changes);
        HashSet<string> seenNames = [];
        foreach (RecordChange change in changes)
        {
            ValidateAndEncodeName(change.Name);
            if (!seenNames.Add(change.Name))
                throw new InvalidRequestException(RequestError.DuplicateKey, $"The record '{change.Name}' appears twice in the list of changes.");
        }
        StoreResult result = await _proposer.ProposeAsync(new UpdateRecordsCommand(changes), cancellationToken).InPlace();
        return result.Status == StoreCommandStatus.RecordChanged ? null : StoreProposer.EnsureApplied(result).NumericResult;
    }

    private static byte[] ValidateAndEncodeName(string name)
    {
        byte[] bytes = KeyRange.ToUtf8(name);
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
        ReadOnlyMemory<byte> afterName = default;
        while (true)
        {
            IReadOnlyList<NamedBlob> page = snapshot.ListBlobs(prefix, afterName.Span, RecordsPerPage);
            records.AddRange(
                page.Select(blob => StoredRecordTable.Decode(Encoding.UTF8.GetString(BlobNames.ParseRecordName(blob.Name.Span)), blob.Value)));
            if (page.Count < RecordsPerPage)
                return records;
            afterName = page[^1].Name;
        }
    }

    private ValueTask PrepareReadAsync(bool serializable, CancellationToken cancellationToken) =>
        serializable ? ValueTask.CompletedTask : _reader.ReadBarrierAsync(cancellationToken);
}
