using RaftKv.Client;

namespace RaftKv.Released.Tests;

/// <summary>Release 7cecf6b took <c>--wal-dir</c> and kept the log in the data directory all the same.</summary>
[Long]
public sealed class ReleasedLogDirectoryTests
{
    [Theory, Slow]
    [InlineData("server")]
    [InlineData("taken-over")]
    public async Task A_released_directory_opens_with_all_its_data_before_and_after_its_log_is_moved(string name)
    {
        using ReleasedFiles files = new("7cecf6b", name, "server");
        string wal = files.PathOf("wal");
        foreach (bool isMoved in (bool[])[false, true, true])
        {
            if (isMoved)
                Directory.CreateDirectory(Path.Combine(wal, "raftkv"));
            await using ServerProcess server = await StartAsync(files.PathOf(name), wal);
            await using RaftKvClient root = server.Connect("root");
            Assert.Equal(files.Seen(name), await Contents.DescribeServerAsync(root));
            Assert.Equal(isMoved, Directory.Exists(wal) && Directory.EnumerateFiles(wal, "*.wal", SearchOption.AllDirectories).Any());
        }
    }

    private static Task<ServerProcess> StartAsync(string directory, string wal) => ServerProcess.StartAsync(
        ServerProcess.RaftKv, directory, ServerProcess.FreeUrl(), $"--listen-peer-urls={ServerProcess.FreeUrl()}", $"--wal-dir={wal}");
}
