namespace RaftKv.Backups;

/// <summary>Reads the files of a target for a restore, on a thread that may block.</summary>
/// <param name="target">The target.</param>
/// <param name="cancellationToken">Ends each wait, even if the target ignores it.</param>
internal sealed class BackupPlace(IBackupTarget target, CancellationToken cancellationToken)
{
    public static IBackupTarget TargetOf(string? folder, IBackupTarget? target) =>
        target ?? (BucketUrl.Is(folder)
            ? BucketUrl.Open(folder)
            : new FolderTarget(folder ?? throw new ArgumentException("Backups need a folder or a target.", nameof(folder))));

    public IReadOnlyList<string> List() => Await(target.ListAsync(cancellationToken));

    /// <inheritdoc cref="BackupFrames.Read"/>
    public IEnumerable<ReadOnlyMemory<byte>> Read(BackupName name)
    {
        using Stream file = Await(target.OpenAsync(name.ToString(), cancellationToken));
        foreach (ReadOnlyMemory<byte> piece in BackupFrames.Read(name, file))
        {
            cancellationToken.ThrowIfCancellationRequested();
            yield return piece;
        }
    }

    /// <summary>Where it is, for messages.</summary>
    public override string ToString() => target.ToString() ?? "the target";

    private T Await<T>(Task<T> task)
    {
        Task.WaitAny([task], cancellationToken);
        return task.GetAwaiter().GetResult();
    }
}
