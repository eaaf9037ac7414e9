using System.Diagnostics;
using RaftKv.Client;

namespace RaftKv.Tests.Network;

/// <summary><see cref="RaftKvClient"/> on a real network. It has to run on a host, so a test starts itself there a second time.</summary>
public sealed class ClientTests
{
    private const string FolderVariable = "RAFTKV_CLIENT_FOLDER";

    [Fact, External, Slow]
    public async Task An_idle_client_notices_that_its_server_moved_and_its_next_write_succeeds()
    {
        if (Environment.GetEnvironmentVariable(FolderVariable) is { } folder)
        {
            await using RaftKvClient client = new(new RaftKvClientOptions { EndPoints = "a", KeepAliveInterval = TimeSpan.FromSeconds(4) });
            await client.PutAsync("a", "1");
            int connected = CountSockets();
            await File.WriteAllTextAsync(Path.Combine(folder, "idle"), "");
            await Until.True(() => CountSockets() < connected, "the client has closed its connection");
            await client.PutAsync("a", "2");
            return;
        }
        using TestNetwork network = TestNetwork.Create();
        HostedServer server = HostedServer.Start(network, network.AddHost("a"), "a=http://a:2380", HostedServer.Present);
        await server.ServesAsync();
        ProcessStartInfo self = new("dotnet", [typeof(ClientTests).Assembly.Location, "--filter-class", typeof(ClientTests).FullName!]);
        self.Environment[FolderVariable] = network.Folder;
        HostProcess running = network.AddHost("client").Start(self);
        await Until.True(() => File.Exists(Path.Combine(network.Folder, "idle")) || running.Ended.IsCompleted, "the client has written");
        server.Host.Move();
        Assert.Equal(0, await running.Ended);
    }

    private static int CountSockets() => new DirectoryInfo("/proc/self/fd").EnumerateFileSystemInfos()
        .Count(open => open.LinkTarget?.StartsWith("socket:", StringComparison.Ordinal) == true);
}
