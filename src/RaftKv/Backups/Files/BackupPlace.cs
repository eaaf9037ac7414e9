namespace RaftKv.Backups;

/// <summary>Reads files from a backup target for a restore. The methods block the calling thread.</summary>
/// <param name="target">The backup target.</param>
/// <param name="cancellationToken">Cancels each wait, even if the target ignores the token.</param>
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

    /// <summary>Describes the target for messages.</summary>
    public override string ToString() => target.ToString() ?? "the target";

    private T Await<T>(Task<T> task)
    {
        Task.WaitAny([task], cancellationToken);
        return task.GetAwaiter().GetResult();
    }
}
