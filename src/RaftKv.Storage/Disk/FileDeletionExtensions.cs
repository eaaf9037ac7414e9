namespace RaftKv.Storage.Disk;

/// <summary>Deletes sets of files.</summary>
internal static class FileDeletionExtensions
{
    /// <summary>Deletes the files whose names match, and makes this and all earlier deletions durable.</summary>
    /// <returns>The paths of the deleted files.</returns>
    public static IReadOnlyList<string> DeleteMatchingDurably(this IStorageDirectory directory, Func<string, bool> isMatch)
    {
        string[] names = [.. directory.List().Where(isMatch)];
        foreach (string name in names)
            directory.Delete(name);
        directory.Flush();
        return [.. names.Select(name => Path.Join(directory.Path, name))];
    }
}
