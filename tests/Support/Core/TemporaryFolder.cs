namespace RaftKv.Tests.Support;

/// <summary>A folder that is gone when the test is.</summary>
internal sealed class TemporaryFolder : IDisposable
{
    public DirectoryInfo Info { get; } = Directory.CreateTempSubdirectory("raftkv-test-");

    public string Path => Info.FullName;

    public void Dispose() => Directory.Delete(Path, recursive: true);
}
