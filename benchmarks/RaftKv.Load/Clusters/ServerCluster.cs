using System.Diagnostics;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using RaftKv.Client;

namespace RaftKv.Load.Clusters;

/// <summary>Members of raftkv or of etcd on loopback, each a process, started with the same flags.</summary>
internal sealed class ServerCluster : IDisposable
{
    private static readonly TimeSpan WaitLimit = TimeSpan.FromMinutes(3);
    private static readonly ByteString Lowest = ByteString.CopyFrom(0);

    private readonly Certificates? _certificates;
    private string? _rootToken;

    private ServerCluster(ServerProgram program, string directory, ClusterSetup setup)
    {
        (Program, Directory) = (program, System.IO.Directory.CreateDirectory(directory).FullName);
        _certificates = setup.HasPeerTls ? new Certificates(directory) : null;
        int[] ports = Loopback.FreePorts(2 * setup.Members);
        string[] urls = [.. ports.Select((port, index) => Url(port, hasTls: index < setup.Members ? setup.HasPeerTls : setup.IsSecured))];
        string[] advertised =
            [.. urls[..setup.Members].Select(url => setup.Links is { } links ? $"{new Uri(url).Scheme}://{links.RelayTo(new Uri(url).Port)}" : url)];
        string all = string.Join(',', Enumerable.Range(0, setup.Members).Select(member => $"m{member}={advertised[member]}"));
        Members = [.. Enumerable.Range(0, setup.Members).Select(member => Member(member, urls[member], urls[setup.Members + member]))];
        Leader = Members[0];
        for (int member = 0; member < setup.Members; member++)
            setup.Prepare?.Invoke($"m{member}", DataDirectory(member), urls[member]);

        ServerProcess Member(int member, string peer, string client) => new(
            [
                .. program.Command, $"--name=m{member}", $"--data-dir={DataDirectory(member)}", $"--initial-cluster={all}",
                $"--listen-client-urls={client}", $"--advertise-client-urls={client}", $"--listen-peer-urls={peer}",
                $"--initial-advertise-peer-urls={advertised[member]}", "--quota-backend-bytes=8000000000", "--log-level=error",
                .. _certificates?.PeerFlags ?? [], .. setup.IsSecured ? _certificates!.ClientFlags : [], .. setup.Flags,
            ],
            client,
            setup.Environment);
    }

    public ServerProgram Program { get; }

    /// <summary>Where its files are. It is deleted with the cluster.</summary>
    public string Directory { get; }

    public IReadOnlyList<ServerProcess> Members { get; }

    /// <summary>The member that led when all had started, or at the last <see cref="FindLeaderAsync"/>.</summary>
    public ServerProcess Leader { get; private set; }

    /// <summary>What calls name their user by, if the cluster is secured.</summary>
    public string? Token { get; private set; }

    /// <summary>Starts the members, and returns once each has answered a linearizable read.</summary>
    public static async Task<ServerCluster> StartAsync(ServerProgram program, string directory, ClusterSetup? setup = null)
    {
        ServerCluster cluster = new(program, directory, setup ?? new ClusterSetup());
        try
        {
            foreach (ServerProcess member in cluster.Members)
                member.Start();
            await cluster.FindLeaderAsync();
            if (setup is { IsSecured: true })
                await cluster.AddUsersAsync();
            return cluster;
        }
        catch
        {
            cluster.Dispose();
            throw;
        }
    }

    /// <summary>Waits until each member has answered a linearizable read, and sets <see cref="Leader"/>.</summary>
    public async Task FindLeaderAsync()
    {
        foreach (ServerProcess member in Members)
        {
            await WaitForAsync(member);
            using ApiConnection connection = Connect(member);
            StatusResponse status = await connection.StatusAsync();
            if (status.Leader == status.Header.MemberId)
                Leader = member;
        }
    }

    /// <summary>A client of all members, with default options.</summary>
    public RaftKvClient OpenClient() => new(new RaftKvClientOptions { EndPoints = string.Join(',', Members.Select(member => member.Address)) });

    public string DataDirectory(int member) => Path.Combine(Directory, $"m{member}");

    /// <summary>A new connection to a member, or to the leader.</summary>
    public ApiConnection Connect(ServerProcess? member = null) => new((member ?? Leader).Address, _certificates?.Trust(), Token);

    /// <summary>A new connection to the leader, for what only root may do.</summary>
    public ApiConnection ConnectAsRoot() => new(Leader.Address, _certificates?.Trust(), _rootToken);

    /// <summary>Returns once a member has answered a linearizable read.</summary>
    public async Task WaitForAsync(ServerProcess member)
    {
        using ApiConnection connection = Connect(member);
        for (long start = Stopwatch.GetTimestamp(); ;)
        {
            try
            {
                await connection.Kv.RangeAsync(new RangeRequest { Key = Lowest }, deadline: DateTime.UtcNow + WaitLimit);
                return;
            }
            catch (RpcException) when (Stopwatch.GetElapsedTime(start) < WaitLimit)
            {
                member.ThrowIfEnded();
                // A fiftieth of the time so far, which is then all that a start is measured too long by.
                await Task.Delay(TimeSpan.FromMilliseconds(1) + Stopwatch.GetElapsedTime(start) / 50);
            }
        }
    }

    public void Dispose()
    {
        foreach (ServerProcess member in Members)
            member.Dispose();
        System.IO.Directory.Delete(Directory, recursive: true);
    }

    private static string Url(int port, bool hasTls) => $"{(hasTls ? "https" : "http")}://127.0.0.1:{port}";

    // Root has to exist. The load runs as another user, whose permissions are looked up.
    private async Task AddUsersAsync()
    {
        using ApiConnection connection = Connect();
        Auth.AuthClient auth = new(connection.Channel);
        string password = Guid.NewGuid().ToString("N");
        foreach (string name in (string[])["root", "load"])
        {
            await auth.RoleAddAsync(new AuthRoleAddRequest { Name = name });
            await auth.UserAddAsync(new AuthUserAddRequest { Name = name, Password = password });
            await auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = name, Role = name });
        }
        await auth.RoleGrantPermissionAsync(new AuthRoleGrantPermissionRequest
        {
            Name = "load",
            Perm = new Authpb.Permission { PermType = Authpb.Permission.Types.Type.Readwrite, Key = KeySet.First, RangeEnd = KeySet.End },
        });
        await auth.AuthEnableAsync(new AuthEnableRequest());
        Token = (await auth.AuthenticateAsync(new AuthenticateRequest { Name = "load", Password = password })).Token;
        _rootToken = (await auth.AuthenticateAsync(new AuthenticateRequest { Name = "root", Password = password })).Token;
    }
}
