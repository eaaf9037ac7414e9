using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using RaftKv.Client;
using RaftKv.Etcd.Gateway;
using RaftKv.Etcd.Users;
using RaftKv.Etcd.Wire;
using RaftKv.Etcd.Wire.Concurrency;
using RaftKv.Etcd.Wire.Stored;
using RaftKv.Testing;

namespace RaftKv.Etcd.Tests.Security;

/// <summary>When the server finds out who is calling.</summary>
public sealed class CallerTests
{
    private static readonly ByteString Name = ByteString.CopyFromUtf8("app/lock");

    [Fact]
    public async Task A_token_is_verified_once_for_a_put_whose_lease_has_many_keys()
    {
        await using MemoryCluster cluster = await MemoryCluster.StartAsync(members: 1);
        KeyValueStore store = cluster.Members[0];
        CountingTokens tokens = new();
        await using ServiceProvider services = new ServiceCollection()
            .AddSingleton(store).AddLogging().AddMetrics().AddEtcdApi().AddSingleton<IAuthTokenProvider>(tokens).BuildServiceProvider();
        Permission permission = new() { PermType = Permission.Types.Type.Write, Key = Name, RangeEnd = ByteString.CopyFromUtf8("app0") };
        await services.GetRequiredService<AuthStore>().UpdateAtomicallyAsync(
            data =>
            {
                data.Enabled = true;
                data.Users.Add(new User { Name = ByteString.CopyFromUtf8("app"), Roles = { "app" } });
                data.Roles.Add(new Role { Name = ByteString.CopyFromUtf8("app"), KeyPermission = { permission } });
            },
            default);
        long lease = (await store.Leases.GrantAsync(TimeSpan.FromDays(1))).Id;
        await Task.WhenAll(Enumerable.Range(0, 20).Select(async key => await store.PutAsync($"app/x{key}", "", new PutOptions { Lease = lease })));
        GrpcFastPathCallContext call = new(new DefaultHttpContext { Request = { Headers = { ["token"] = "app" } } }, "", DateTime.MaxValue, default);
        PutRequest put = new() { Key = Name, Lease = lease };
        RequestAuthorizer authorizer = services.GetRequiredService<RequestAuthorizer>();

        await authorizer.AuthorizeAsync(call, put);

        Assert.Equal(1, tokens.Verifications);
        await store.PutAsync("other", "", new PutOptions { Lease = lease });
        RpcException denial = await Assert.ThrowsAsync<RpcException>(async () => await authorizer.AuthorizeAsync(call, put));
        Assert.Equal(StatusCode.PermissionDenied, denial.StatusCode);
    }

    [Theory, Long]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_waiter_that_has_lost_its_permission_gets_neither_the_lock_nor_the_leadership(bool campaigns)
    {
        await using TestServer server = await TestServer.StartAsync("--bcrypt-cost=4");
        await using RaftKvClient root = await Accounts.EnableAsync(server);
        using GrpcChannel channel = GrpcChannel.ForAddress(server.Url);
        AuthenticateResponse login = await new Auth.AuthClient(channel).AuthenticateAsync(new() { Name = "app", Password = Accounts.Password });
        Metadata headers = new() { { "token", login.Token } };
        Wire.Concurrency.Lock.LockClient locks = new(channel);
        async Task<long> GrantAsync() => (await root.Leases.GrantAsync(TimeSpan.FromDays(1))).Id;
        LockResponse held = await locks.LockAsync(new() { Name = Name, Lease = await GrantAsync() }, headers);
        Task waiting = campaigns
            ? new Election.ElectionClient(channel).CampaignAsync(new() { Name = Name, Lease = await GrantAsync() }, headers).ResponseAsync
            : locks.LockAsync(new() { Name = Name, Lease = await GrantAsync() }, headers).ResponseAsync;
        await Until.True(async () => (await root.RangeAsync(KeyRange.Prefix("app/lock/"))).Count == 2, "it waits");

        await root.Administration.Users.RevokeRoleAsync("app", "app");
        await root.DeleteAsync(KeyRange.Single(held.Key.Memory));

        Assert.Equal("etcdserver: permission denied", (await Assert.ThrowsAsync<RpcException>(() => waiting)).Status.Detail);
        Assert.Empty((await root.RangeAsync(KeyRange.Prefix("app/lock/"))).Items);
    }

    private sealed class CountingTokens : IAuthTokenProvider
    {
        public int Verifications { get; private set; }

        public string Issue(AuthData data, string user) => user;

        public TokenUser? ResolveUser(AuthData data, string token)
        {
            Verifications++;
            return new(token);
        }

        public bool IsAuthenticButExpired(AuthData data, string token) => false;
    }
}
