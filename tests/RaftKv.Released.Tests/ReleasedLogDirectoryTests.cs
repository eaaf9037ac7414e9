using RaftKv.Client;

namespace RaftKv.Released.Tests;

/// <summary>Release 7cecf6b took <c>--wal-dir</c> and kept the log in the data directory all the same.</summary>
[Long]
public sealed class ReleasedLogDirectoryTests
{
    [Theory]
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
            await using ServerProcess server = await StartAsync(ServerProcess.RaftKv, files.PathOf(name), wal);
            await using RaftKvClient root = server.Connect("root");
            Assert.Equal(files.Seen(name), await Contents.DescribeServerAsync(root));
            Assert.Equal(isMoved, Directory.Exists(wal) && Directory.EnumerateFiles(wal, "*.wal", SearchOption.AllDirectories).Any());
        }
    }

    [Fact]
    public async Task Data_that_7cecf6b_wrote_with_the_WAL_flag_is_served_and_7cecf6b_rejects_a_moved_log()
    {
        string released = Requires.Release("7cecf6b");
        using ReleasedFiles files = new("7cecf6b", "server");
        (string data, string wal) = (files.PathOf("new"), files.PathOf("wal"));
        string[] programs = [released, ServerProcess.RaftKv, ServerProcess.RaftKv];
        foreach ((int run, string program) in programs.Index())
        {
            if (run == programs.Length - 1)
                Directory.CreateDirectory(Path.Combine(wal, "raftkv"));
            await using ServerProcess server = await StartAsync(program, data, wal);
            await using RaftKvClient client = server.Connect();
            await client.PutAsync("runs", "");
            Assert.Equal(run + 1, (await client.GetAsync("runs"))!.Version);
        }

        InvalidOperationException refused = await Assert.ThrowsAsync<InvalidOperationException>(() => StartAsync(released, data, wal));
        Assert.Contains("has format 2", refused.Message, StringComparison.Ordinal);
    }

    private static Task<ServerProcess> StartAsync(string program, string directory, string wal) =>
        ServerProcess.StartAsync(program, directory, ServerProcess.FreeUrl(), $"--listen-peer-urls={ServerProcess.FreeUrl()}", $"--wal-dir={wal}");
}
