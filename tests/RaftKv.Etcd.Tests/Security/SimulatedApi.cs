using Google.Protobuf;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Hosting.Internal;
using RaftKv.Etcd.Calls;
using RaftKv.Etcd.Gateway;
using RaftKv.Etcd.Services;
using RaftKv.Etcd.Telemetry;
using RaftKv.Etcd.Users;
using RaftKv.Etcd.Wire;
using RaftKv.Etcd.Wire.Stored;

namespace RaftKv.Etcd.Tests.Security;

/// <summary>The server's gate and services on a simulated member. Its client may use the keys under <c>app/</c>, but not <c>secret/</c>.</summary>
internal sealed class SimulatedApi : IAuthTokenProvider
{
    private const string PutPath = CallGate.KvServicePrefix + "Put";
    private const string ListPath = "/etcdserverpb.Lease/LeaseLeases";
    private const string RevokePath = "/etcdserverpb.Lease/LeaseRevoke";

    private readonly IServiceProvider _services;

    public SimulatedApi(KeyValueStore store)
    {
        _services = new ServiceCollection().AddSingleton(store).AddLogging().AddMetrics().AddEtcdApi().AddSingleton<IAuthTokenProvider>(this)
            .AddSingleton(new ConfidentialPrefix("secret/")).AddSingleton<IHostApplicationLifetime, ApplicationLifetime>().BuildServiceProvider();
        foreach (string path in (string[])[PutPath, ListPath, RevokePath])
            Get<EtcdMetrics>().Calls.RegisterMethod(path, "unary");
    }

    /// <summary>Enables authentication, and lets every member apply that.</summary>
    public static void EnableUsers(ZonedCluster zones)
    {
        Permission permission = new() { PermType = Permission.Types.Type.Readwrite, Key = Bytes("app/"), RangeEnd = Bytes("app0") };
        zones.CountTrips(async () => await new SimulatedApi(zones.Leader).Get<AuthStore>().UpdateAtomicallyAsync(
            data =>
            {
                data.Enabled = true;
                data.Users.Add(new User { Name = Bytes("app"), Roles = { "app" } });
                data.Roles.Add(new Role { Name = Bytes("app"), KeyPermission = { permission } });
            },
            default));
        zones.Cluster.Run(2 * ZonedCluster.TripMicros);
    }

    public Task PutAsync(long lease) =>
        Get<CallGate>().RunAsync(Call(PutPath), new PutRequest { Key = Bytes("app/key"), Lease = lease }, Get<KvService>().Put);

    public Task ListLeasesAsync() => Get<CallGate>().RunAsync(Call(ListPath), new LeaseLeasesRequest(), Get<LeaseService>().LeaseLeases);

    public Task RevokeAsync(long lease) =>
        Get<CallGate>().RunAsync(Call(RevokePath), new LeaseRevokeRequest { ID = lease }, Get<LeaseService>().LeaseRevoke);

    /// <summary>Opens a keep-alive stream. The result sends one renewal, and waits for its response or the stream's failure.</summary>
    public Func<Task> OpenKeepAlives(long lease)
    {
        KeepAliveMessages messages = new(lease);
        Task serving = Get<LeaseService>().LeaseKeepAlive(messages, messages, Call(""));
        return () => Task.WhenAny(messages.RenewAsync(), serving).Unwrap();
    }

    public string Issue(AuthData data, string user) => user;

    public TokenUser? ResolveUser(AuthData data, string token) => new(token);

    public bool IsAuthenticButExpired(AuthData data, string token) => false;

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    private static GrpcFastPathCallContext Call(string path) =>
        new(new DefaultHttpContext { Request = { Headers = { ["token"] = "app" } } }, path, DateTime.MaxValue, default);

    private T Get<T>() where T : notnull => _services.GetRequiredService<T>();

    private sealed class KeepAliveMessages(long lease) : IAsyncStreamReader<LeaseKeepAliveRequest>, IServerStreamWriter<LeaseKeepAliveResponse>
    {
        private TaskCompletionSource<bool> _request = new();
        private TaskCompletionSource _response = new();

        public LeaseKeepAliveRequest Current => new() { ID = lease };

        public WriteOptions? WriteOptions { get; set; }

        public Task RenewAsync()
        {
            _response = new TaskCompletionSource();
            _request.SetResult(true);
            return _response.Task;
        }

        public Task<bool> MoveNext(CancellationToken cancellationToken)
        {
            _request = new TaskCompletionSource<bool>();
            return _request.Task;
        }

        public Task WriteAsync(LeaseKeepAliveResponse message) => WriteAsync(message, default);

        public Task WriteAsync(LeaseKeepAliveResponse message, CancellationToken cancellationToken)
        {
            _response.SetResult();
            return Task.CompletedTask;
        }
    }
}
