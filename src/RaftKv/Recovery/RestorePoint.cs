using RaftKv.Backups;
using RaftKv.Encryption;
using RaftKv.Housekeeping;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv;

/// <summary>A state in the backups that <see cref="BackupOptions"/> saved. Use it to create the data directories of a new cluster.</summary>
/// <remarks>
/// The methods block on the disk and the target, and retry a failing request for five minutes.
/// To restore automatically during bootstrap, use <see cref="StoreOptionsBase.Restore"/>.
/// </remarks>
public sealed class RestorePoint
{
    private readonly BackupReader _reader;
    private readonly RestorePlan _plan;
    private readonly bool _allowsPlainFiles;
    private string? _contentWarning;

    private RestorePoint(BackupReader reader, RestorePlan plan, bool allowsPlainFiles) =>
        (_reader, _plan, _allowsPlainFiles) = (reader, plan, allowsPlainFiles);

    /// <summary>The revision of the state.</summary>
    public long Revision => _plan.Revision;

    /// <summary>When the file with this revision was saved.</summary>
    public DateTimeOffset Time => _plan.LastChangeFile.CapturedAt;

    /// <inheritdoc cref="BackupRange.History"/>
    public string History => BackupFileName.ToDisplayString(_plan.History.Id);

    /// <summary>
    /// Reports a newer backup history that was skipped because its first full backup was never completed, or a missing later file of the requested
    /// revision. Null if there is neither.
    /// </summary>
    /// <remarks>
    /// After <see cref="Restore"/>, it also reports a later erasure, and keys that will not expire because the backup lacks their time to live.
    /// </remarks>
    public string? Warning => _contentWarning is null ? _plan.Warning : $"{_plan.Warning} {_contentWarning}".TrimStart();

    /// <summary>The backup file that contains the state.</summary>
    internal BackupFileName LastChangeFile => _plan.LastChangeFile;

    /// <summary>When the newest file of the state's history was saved. It is the same for all states of that history.</summary>
    internal DateTimeOffset NewestBackupTime => _plan.History.NewestChangeFile.CapturedAt;

    /// <summary>Finds a state by the names of the backup files.</summary>
    /// <param name="options">The state to find.</param>
    /// <param name="cancellationToken">Cancels this call, and later calls on the result.</param>
    /// <exception cref="RaftKvException">There is no such state, or the request is ambiguous. The message lists the alternatives.</exception>
    public static RestorePoint Find(RestoreOptions options, CancellationToken cancellationToken = default) =>
        Find(options, TimeProvider.System, null, null, cancellationToken);

    internal static RestorePoint Find(
        RestoreOptions options, TimeProvider time, RestoreProgressReporter? reporter, BackupKeyRing? decryptionKeys,
        CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(options);
        if (string.Join(' ', options.Validate()) is { Length: > 0 } errors)
            throw new RaftKvException(errors, WriteOutcome.NotApplied) { Error = RaftKvError.InvalidOptions };
        BackupReader reader = new(BackupReader.ResolveTarget(options.Folder, options.Target), time, reporter, cancellationToken)
        {
            DecryptionKeys = decryptionKeys ?? options.CreateKeyRing(),
        };
        return new RestorePoint(reader, new BackupCatalog(reader).ChoosePlan(options, time.GetUtcNow()), options.AllowsPlainFiles);
    }

    /// <summary>
    /// Creates the data directory of one member, like <see cref="StoreRecovery.Restore"/>. Use the same instance for all members, because a later
    /// search may find a different state.
    /// </summary>
    /// <param name="options">The options that the member will be opened with. Its directory must be empty.</param>
    /// <param name="revisionBump">
    /// How far to raise the revision above the latest one in any of the cluster's backups. 0 keeps <see cref="Revision"/> and the history, which is
    /// safe only if no client remembers a revision.
    /// </param>
    /// <param name="progress">Receives the number of files processed and the total number. May be null.</param>
    /// <returns>The revision at which the member starts.</returns>
    /// <exception cref="RaftKvException">
    /// With <see cref="RaftKvError.Storage"/>, a file is truncated, damaged or encrypted with another key, or the revision cannot be restored
    /// exactly. The message says what to do, and the partial result is removed. With <see cref="RaftKvError.WrongDirectory"/>, the directory is not
    /// empty, and is unchanged.
    /// </exception>
    public long Restore(KeyValueStoreOptions options, long revisionBump = StoreRecovery.RevisionBump, Action<long, long>? progress = null)
    {
        ArgumentNullException.ThrowIfNull(options);
        ArgumentOutOfRangeException.ThrowIfNegative(revisionBump);
        return RestoredDirectoryBuilder.Create(options, directory => BuildStore(directory, options, revisionBump, progress));
    }

    /// <summary>Builds the member's store, and returns it open.</summary>
    internal MvccStore BuildStore(IStorageDirectory directory, KeyValueStoreOptions options, long revisionBump, Action<long, long>? progress)
    {
        long bumpedRevision = checked(_plan.HighestKnownRevision + revisionBump);
        BackupReader reader = _reader.WithAdditionalKeys(options.CreateBackupKeyRing());
        RestoredStoreBuilder builder = new(reader, _plan, new MvccOptions { CacheBytes = options.DivideMemoryBudget().CacheBytes }, progress)
        {
            AllowsPlainFiles = _allowsPlainFiles,
        };
        MvccStore store = builder.Build(directory, keepsHistory: revisionBump == 0);
        if (reader.Reporter is null && builder.Warning is { } warning)
            BackupLog.RestoreWarning(StoreLogMessages.CreateLogger(options), options.NodeId, _contentWarning = warning);
        return RestoredDirectoryBuilder.FinalizeRestoredStore(store, options, revisionBump == 0 ? 0 : Math.Max(1, bumpedRevision - store.Revision));
    }
}
