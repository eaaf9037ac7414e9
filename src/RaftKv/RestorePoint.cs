using RaftKv.Backups;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv;

/// <summary>One state among the backups that <see cref="BackupOptions"/> saved, from which the directories of a new cluster are made.</summary>
/// <remarks>Its calls wait for disks and the target. <see cref="KeyValueStoreOptions.Restore"/> does the same when a cluster is founded.</remarks>
public sealed class RestorePoint
{
    private readonly BackupPlace _place;
    private readonly RestorePlan _plan;

    private RestorePoint(BackupPlace place, RestorePlan plan) => (_place, _plan) = (place, plan);

    /// <summary>The last revision in it.</summary>
    public long Revision => _plan.Revision;

    /// <summary>When the file that holds it was saved.</summary>
    public DateTimeOffset Time => _plan.Last.Time;

    /// <inheritdoc cref="BackupRange.History"/>
    public string History => BackupName.Describe(_plan.History.Id);

    /// <summary>The file that holds it.</summary>
    internal BackupName File => _plan.Last;

    /// <summary>Chooses a state by the names of the files.</summary>
    /// <param name="options">Which one.</param>
    /// <param name="cancellationToken">Gives up this, and what is done with the result.</param>
    /// <exception cref="RaftKvException">There is no such state, or the request is ambiguous. The message lists the alternatives.</exception>
    public static RestorePoint Find(RestoreOptions options, CancellationToken cancellationToken = default) =>
        Find(options, TimeProvider.System.GetUtcNow(), cancellationToken);

    internal static RestorePoint Find(RestoreOptions options, DateTimeOffset now, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(options);
        if (string.Join(' ', options.Mistakes()) is { Length: > 0 } mistakes)
            throw new RaftKvException(mistakes, WriteOutcome.NotApplied) { Error = RaftKvError.InvalidOptions };
        BackupPlace place = new(BackupPlace.TargetOf(options.Folder, options.Target), cancellationToken);
        return new RestorePoint(place, new BackupCatalog(place).Choose(options, now));
    }

    /// <summary>
    /// Makes the directory of one member, as <see cref="StoreRecovery.Restore"/> does. Make all members from this one object: one that is found
    /// later may be another state.
    /// </summary>
    /// <param name="options">How the member will be opened; the directory must be empty.</param>
    /// <param name="revisionBump">
    /// How far the revision is raised above the newest one in any of the cluster's backups. 0 keeps <see cref="Revision"/> and the history: only for
    /// a cluster whose clients have all forgotten what they saw.
    /// </param>
    /// <param name="progress">Hears how many files of how many are done; null for nobody.</param>
    /// <returns>The revision with which the member begins.</returns>
    /// <exception cref="RaftKvException">
    /// <see cref="RaftKvError.Storage"/>: a file is truncated or damaged, or the revision cannot be restored exactly. The message names a state that
    /// can be restored, and what was written to the directory is removed.
    /// <see cref="RaftKvError.WrongDirectory"/>: the directory is not empty; it was left alone.
    /// </exception>
    public long Restore(KeyValueStoreOptions options, long revisionBump = StoreRecovery.RevisionBump, Action<long, long>? progress = null)
    {
        ArgumentNullException.ThrowIfNull(options);
        ArgumentOutOfRangeException.ThrowIfNegative(revisionBump);
        return RestoredDirectory.Make(options, directory => Build(directory, options, revisionBump, progress));
    }

    /// <summary>Makes the member's store, and leaves it open.</summary>
    internal MvccStore Build(IStorageDirectory directory, KeyValueStoreOptions options, long revisionBump, Action<long, long>? progress)
    {
        long first = checked(_plan.Newest + revisionBump);
        StateBuilder builder = new(_place, _plan, new MvccOptions { CacheBytes = options.DivideMemory().CacheBytes }, progress);
        MvccStore store = builder.Build(directory, keepsHistory: revisionBump == 0);
        return RestoredDirectory.Complete(store, options, revisionBump == 0 ? 0 : Math.Max(1, first - store.Revision));
    }
}
