namespace RaftKv.Storage.Disk;

/// <summary>Detects that files in use were deleted, moved or replaced. Writes to them still succeed, but no restart would find them.</summary>
/// <remarks>A path that cannot be examined does not count as deleted. If its disk has failed, the next write reports that.</remarks>
/// <param name="fixedPaths">Directories and files that stay open, and that their owner never replaces.</param>
/// <param name="listChangingPaths">Returns the other files that must exist now. Their owner deletes a file only after it has left this list.</param>
internal sealed class DeletedFileDetector(IEnumerable<string> fixedPaths, Func<IEnumerable<string>> listChangingPaths)
{
    /// <summary>How often to check.</summary>
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private readonly (string Path, int? Identity)[] _fixedPaths = [.. fixedPaths.Select(static path => (path, FileIdentity.Find(path)))];

    /// <summary>Checks all paths. It may wait for the disk.</summary>
    /// <exception cref="StorageFailedException">A file or directory is gone.</exception>
    public void ThrowIfDeleted()
    {
        foreach ((string path, int? identity) in _fixedPaths)
        {
            if (IsMissing(path) || (identity is not null && FileIdentity.Find(path) is { } current && current != identity))
                throw CreateError(path);
        }
        foreach (string path in listChangingPaths())
        {
            // Look again, because the owner may have stopped using the file, or may just have been replacing it.
            if (IsMissing(path) && listChangingPaths().Contains(path) && IsMissing(path))
                throw CreateError(path);
        }
    }

    private static bool IsMissing(string path)
    {
        try
        {
            return OsDirectory.TryGetAttributes(path) is null;
        }
        catch (Exception error) when (OsErrorTranslator.IsSystemError(error))
        {
            return false;
        }
    }

    private static StorageFailedException CreateError(string path) => new(
        $"{path} was deleted, moved or replaced while it was in use, so a restart would not find further writes. If it was moved, move it back "
        + "before you restart. Otherwise its data must come from other members or from a backup.");
}
