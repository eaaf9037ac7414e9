using RaftKv.Storage;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Backups;

/// <summary>Copies the store's last checkpoint to the target, while changes continue to be saved.</summary>
internal sealed class FullBackup
{
    private readonly StoreExport _export;

    /// <summary>Pins the checkpoint until the job is released.</summary>
    public FullBackup(BackupJob job, bool isDump, Func<long, BackupName> name)
    {
        (Job, _export) = (job, job.OpenView(store => new StoreExport(store.BeginBackup(), isDump)));
        Name = name(_export.Backup.Revision);
    }

    public BackupJob Job { get; }

    public BackupName Name { get; }

    /// <summary>The index of the last log entry that the backup includes.</summary>
    public long Index => _export.Backup.Position.Index;

    /// <inheritdoc cref="BackupState.ErasedRevision"/>
    public long ErasedRevision => _export.Backup.ErasedRevision;

    /// <summary>Whether the job has failed because this member's store is damaged. Valid once the job has ended.</summary>
    public bool HasFoundDamage { get; private set; }

    // Check the copied pages now, because a restore might find the damage only after the good backups were deleted. The check follows the copy, so
    // that it also finds damage that occurred during the copy.
    public void Start() => Job.Start(() => Job.SaveAsync(Name, Pieces(), FindDefect), _export.Backup.Length);

    private string? FindDefect()
    {
        IReadOnlyList<string> defects = Job.Read(() => _export.FindDefects(Job.ReportProgress));
        HasFoundDamage = defects.Count > 0;
        return HasFoundDamage ? $"this member's store is damaged: {defects[0]}" : null;
    }

    private IEnumerable<ReadOnlyMemory<byte>> Pieces()
    {
        byte[] buffer = new byte[BackupFrames.PayloadBytesMax];
        for (long offset = 0; Job.Read(() => Read(offset, buffer)) is > 0 and var count; offset += count)
            yield return buffer.AsMemory(0, count);
    }

    private int Read(long offset, byte[] buffer)
    {
        try
        {
            return _export.Read(offset, buffer);
        }
        catch (StorageCorruptException damage)
        {
            HasFoundDamage = true;
            throw new IOException($"{Name} is not kept, because this member's store is damaged: {damage.Message}.", damage);
        }
    }
}
