using RaftKv.Storage;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Backups;

/// <summary>Copies the store's last checkpoint to the target, while changes continue to be saved.</summary>
internal sealed class FullBackupUpload
{
    private readonly StoreExporter _exporter;

    /// <summary>Pins the checkpoint until the job is released.</summary>
    public FullBackupUpload(BackupJob job, bool usesDumpFormat, Func<long, BackupFileName> createName)
    {
        (Job, _exporter) = (job, job.OpenView(store => new StoreExporter(store.BeginBackup(), usesDumpFormat)));
        Name = createName(_exporter.Backup.Revision);
    }

    public BackupJob Job { get; }

    public BackupFileName Name { get; }

    /// <summary>The index of the last log entry that the backup includes.</summary>
    public long LastLogIndex => _exporter.Backup.Position.Index;

    /// <inheritdoc cref="BackupState.ErasedRevision"/>
    public long ErasedRevision => _exporter.Backup.ErasedRevision;

    /// <summary>Whether the job has failed because this member's store is damaged. Valid once the job has ended.</summary>
    public bool HasFoundStoreDamage { get; private set; }

    // Check the copied pages now, because a restore might find the damage only after the good backups were deleted. The check follows the copy, so
    // that it also finds damage that occurred during the copy.
    public void Start() => Job.Start(() => Job.WriteAndVerifyFileAsync(Name, ReadPieces(), FindStoreDefect), _exporter.Backup.Length);

    private string? FindStoreDefect()
    {
        IReadOnlyList<string> defects = Job.ReadFromOpenView(() => _exporter.FindDefects(Job.RecordProgressAndThrottle));
        HasFoundStoreDamage = defects.Count > 0;
        return HasFoundStoreDamage ? $"this member's store is damaged: {defects[0]}" : null;
    }

    private IEnumerable<ReadOnlyMemory<byte>> ReadPieces()
    {
        byte[] buffer = new byte[BackupFrameCodec.PayloadBytesMax];
        for (long offset = 0; Job.ReadFromOpenView(() => Read(offset, buffer)) is > 0 and var count; offset += count)
            yield return buffer.AsMemory(0, count);
    }

    private int Read(long offset, byte[] buffer)
    {
        try
        {
            return _exporter.Read(offset, buffer);
        }
        catch (StorageCorruptException damage)
        {
            HasFoundStoreDamage = true;
            throw new IOException($"{Name} was discarded, because this member's store is damaged: {damage.Message}.", damage);
        }
    }
}
