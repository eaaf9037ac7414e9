using System.Text;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Session;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using RaftKv.Tests.Support;

namespace RaftKv.Hosting.Tests;

/// <summary>ASP.NET Core's own sessions over the cache.</summary>
public sealed class SessionTests
{
    private static readonly TimeSpan Idle = TimeSpan.FromMinutes(20);

    [Long]
    [Fact]
    public async Task A_session_survives_an_application_restart()
    {
        using TemporaryFolder folder = new();
        await using (TestHost first = await StartAsync(folder))
        {
            ISession session = await SessionOfAsync(first, isNew: true);
            session.Set("basket", "three apples"u8.ToArray());
            await session.CommitAsync();
        }

        await using TestHost second = await StartAsync(folder);
        ISession again = await SessionOfAsync(second, isNew: false);

        Assert.True(again.TryGetValue("basket", out byte[]? basket));
        Assert.Equal("three apples", Encoding.UTF8.GetString(basket));
    }

    private static async Task<ISession> SessionOfAsync(TestHost host, bool isNew)
    {
        DistributedSessionStore sessions = new(host.Services.GetRequiredService<IDistributedCache>(), host.Log);
        ISession session = sessions.Create("of one browser", Idle, TimeSpan.FromMinutes(1), static () => true, isNew);
        await session.LoadAsync();
        return session;
    }

    private static Task<TestHost> StartAsync(TemporaryFolder folder) =>
        TestHost.StartAsync(folder, static builder => builder.AddRaftKv().AddDistributedCache());
}
