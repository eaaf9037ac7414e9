namespace RaftKv.Hosting.Tests.Logins;

/// <summary>A rolling deployment of the manual's application. The test is the load balancer.</summary>
[Long]
public sealed class DeploymentTests
{
    private const int Replicas = 3;

    [Theory, Slow]
    [InlineData(Link.OwnPort)]
    [InlineData(Link.HttpPort)]
    [InlineData(Link.Client)]
    public async Task Replacing_every_replica_under_100_users_loses_no_login_and_no_cart(Link link)
    {
        await using Shop shop = new(link, Replicas);
        for (int replica = 0; replica < Replicas; replica++)
            await shop.StartAsync(replica);
        HttpClient probe = shop.OpenBrowser();
        await Task.WhenAll(Enumerable.Range(0, Replicas).Select(UntilReadyAsync));
        HttpClient[] users = await Task.WhenAll(Enumerable.Range(0, 100).Select(user => shop.LogInAsync(user % Replicas)));
        string[] carts = [.. users.Select(static _ => "")];
        await Task.WhenAll(users.Select((_, user) => BuyAsync(user, (user + 1) % Replicas)));

        foreach (int replica in Enumerable.Range(0, Replicas))
        {
            Task replacement = Task.Run(() => ReplaceAsync(replica));
            Task shopping = Task.WhenAll(users.Select(async (_, user) =>
            {
                for (int turn = user; !replacement.IsCompleted; turn++)
                {
                    await BuyAsync(user, (replica + 1 + (turn % 2)) % Replicas);
                    // Paces the load, so that it leaves CPU time for other tests.
                    await replacement.WaitAsync(TimeSpan.FromMilliseconds(250), TimeProvider.System)
                        .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                }
                await BuyAsync(user, replica);
            }));
            await Task.WhenAll(replacement, shopping);
        }

        async Task BuyAsync(int user, int replica) =>
            Assert.Equal(carts[user] += $"{user};", await shop.AddToCartAsync(users[user], replica, $"{user}"));

        async Task ReplaceAsync(int replica)
        {
            await shop.StopAsync(replica);
            await shop.StartAsync(replica);
            await UntilReadyAsync(replica);
        }

        Task UntilReadyAsync(int replica) => Until.True(
            async () =>
            {
                using HttpResponseMessage response = await probe.GetAsync(shop.Url(replica, "/ready"));
                return response.IsSuccessStatusCode;
            },
            "the replica is ready");
    }
}
