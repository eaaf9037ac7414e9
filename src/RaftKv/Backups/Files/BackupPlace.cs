namespace RaftKv.Backups;

/// <summary>The files of a target, for a thread that may wait.</summary>
/// <param name="target">The target.</param>
/// <param name="cancellationToken">Ends each wait, whether or not the target heeds it.</param>
internal sealed class BackupPlace(IBackupTarget target, CancellationToken cancellationToken)
{
    public static IBackupTarget TargetOf(string? folder, IBackupTarget? target) =>
        target ?? new FolderTarget(folder ?? throw new ArgumentException("Backups need a folder or a target.", nameof(folder)));

    public IReadOnlyList<string> List() => Await(target.ListAsync(cancellationToken));

    public void Delete(string name) => Await(target.DeleteAsync(name, cancellationToken));

    public bool Has(BackupName name)
    {
        try
        {
            Await(target.OpenAsync(name.ToString(), cancellationToken)).Dispose();
            return true;
        }
        catch (FileNotFoundException)
        {
            return false;
        }
    }

    /// <summary>Whether a file is there and does not end as a backup does; null if the target cannot show its end alone.</summary>
    public bool? IsCut(BackupName name)
    {
        try
        {
            using Stream file = Await(target.OpenAsync(name.ToString(), cancellationToken));
            return file.CanSeek ? !BackupFrames.HasEnd(file) : null;
        }
        catch (FileNotFoundException)
        {
            return false;
        }
    }

    public void Write(BackupName name, IEnumerable<ReadOnlyMemory<byte>> content)
    {
        using IEnumerator<ReadOnlyMemory<byte>> frames = BackupFrames.Write(name, content).GetEnumerator();
        using PieceStream stream = new(frames);
        Await(target.WriteAsync(name.ToString(), stream, cancellationToken));
    }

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
        Await((Task)task);
        return task.Result;
    }

    private void Await(Task task)
    {
        Task.WaitAny([task], cancellationToken);
        task.GetAwaiter().GetResult();
    }
}
