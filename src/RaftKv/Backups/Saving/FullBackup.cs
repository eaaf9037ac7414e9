using RaftKv.Storage.Mvcc;

namespace RaftKv.Backups;

/// <summary>Copies the store's last checkpoint to the target, while changes continue to be saved.</summary>
internal sealed class FullBackup
{
    private readonly StoreBackup _copy;

    /// <summary>Pins the checkpoint until the job is released.</summary>
    public FullBackup(BackupJob job, Func<long, BackupName> name)
    {
        (Job, _copy) = (job, job.Hold(static store => store.BeginBackup()));
        Name = name(_copy.Revision);
    }

    public BackupJob Job { get; }

    public BackupName Name { get; }

    /// <summary>The index of the last log entry that the backup includes.</summary>
    public long Index => _copy.Position.Index;

    /// <inheritdoc cref="BackupState.Erased"/>
    public long Erased => _copy.ErasedRevision;

    /// <summary>Whether the job has failed because this member's store is damaged. Valid once the job has ended.</summary>
    public bool HasFoundDamage { get; private set; }

    // Pages are copied without verification. Check them now, because a restore might find the damage only after the good backups were deleted. The
    // check follows the copy, so that it also finds damage that occurred during the copy.
    public void Start() => Job.Start(() => Job.SaveAsync(Name, Pieces(), FindDefect), _copy.Length);

    private string? FindDefect()
    {
        IReadOnlyList<string> defects = Job.Read(() => _copy.FindDefects(Job.Step));
        HasFoundDamage = defects.Count > 0;
        return HasFoundDamage ? $"this member's store is damaged: {defects[0]}" : null;
    }

    private IEnumerable<ReadOnlyMemory<byte>> Pieces()
    {
        byte[] buffer = new byte[BackupFrames.PayloadBytesMax];
        for (long offset = 0; offset < _copy.Length; offset += buffer.Length)
        {
            yield return Job.Read(() =>
            {
                Memory<byte> piece = buffer.AsMemory(0, (int)Math.Min(buffer.Length, _copy.Length - offset));
                _copy.Read(offset, piece.Span);
                return piece;
            });
        }
    }
}
