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

    public void Start() => Job.Start(() =>
    {
        // Pages are copied without being checked. A restore would find a damaged page only after the good backups are gone.
        CheckReport report = _reader.Use(store => store.Check(_ => Job.Step()));
        return report.IsClean
            ? Job.SaveAsync(Name, Pieces())
            : throw new IOException($"This member's store is damaged, so it is not saved: {report.Defects[0]}.");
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
