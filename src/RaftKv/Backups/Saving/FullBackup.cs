using RaftKv.Calls;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Backups;

/// <summary>The store's last checkpoint on its way to the target, beside the changes that go on being saved.</summary>
internal sealed class FullBackup
{
    private readonly StoreBackup _copy;
    private readonly StoreReader _reader;

    /// <summary>Holds the checkpoint until the job is released.</summary>
    public FullBackup(BackupJob job, StoreReader reader, Func<long, BackupName> name)
    {
        (Job, _reader, _copy) = (job, reader, job.Hold(static store => store.BeginBackup()));
        Name = name(_copy.Revision);
    }

    public BackupJob Job { get; }

    public BackupName Name { get; }

    /// <summary>Ends when the file is saved and verified; null until <see cref="Start"/>.</summary>
    public Task? Saving { get; private set; }

    /// <summary>How long it took.</summary>
    public TimeSpan Duration { get; private set; }

    public void Start() => Saving = BackupThread.Run(() =>
    {
        try
        {
            // Pages are copied unread. A damaged one would be found by the restore, when the good backups are gone.
            CheckReport report = _reader.Use(store => store.Check(_ => Job.Step()));
            if (!report.IsClean)
                throw new IOException($"This member's store is damaged, so it is not saved: {report.Defects[0]}.");
            Job.Save(Name, Pieces());
        }
        finally
        {
            Job.Release();
            Duration = Job.Elapsed;
        }
    });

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
