namespace RaftKv.WebConsole.Tests;

/// <summary>Replicas of samples/Orders under orders and a leader's job, scaled and moved by starting and stopping processes alone.</summary>
[Collection(ShopProcess.Alone)]
public sealed class OrdersScalingTests
{
    // On a busy machine a request may time out by itself, so failed requests count only in the whole story.
    [Fact, Long, Slow]
    public async Task Nothing_is_lost_when_replicas_are_rolled_out_and_moved() =>
        await LiveAsync(sizes: [], rollouts: 1, killsVoter: false);

    [Fact(Explicit = true), Long]
    public async Task No_request_fails_during_ten_rollouts_or_scaling_between_three_and_twenty_replicas()
    {
        IReadOnlyCollection<string> failures = await LiveAsync(sizes: [7, 20, 3, 5], rollouts: 10, killsVoter: true);

        Assert.True(failures.Count == 0, string.Join('\n', failures));
    }

    private static async Task<IReadOnlyCollection<string>> LiveAsync(int[] sizes, int rollouts, bool killsVoter)
    {
        using ShopFleet fleet = new();
        await fleet.StartAsync(3);
        await using ShopCustomers customers = new(fleet);
        await customers.DuringAsync(null, static () => Task.CompletedTask);

        // The oldest go first, and with them the voters.
        foreach (int size in sizes)
        {
            int more = size - fleet.Running.Length;
            await customers.DuringAsync($"scaling to {size}", () => more > 0 ? fleet.StartAsync(more) : fleet.StopAsync(fleet.Running[..-more]));
        }

        for (int rollout = 1; rollout <= rollouts; rollout++)
        {
            await customers.DuringAsync($"rollout {rollout}", async () =>
            {
                foreach (ShopFleet.Replica old in fleet.Running)
                {
                    await fleet.StartAsync(1);
                    await fleet.StopAsync(old);
                }
            });
        }

        if (killsVoter)
        {
            await customers.DuringAsync(null, async () =>
            {
                fleet.Kill((await fleet.VotersAsync())[0]);
                await fleet.VotersAsync();
            });
        }

        await customers.DuringAsync(null, async () =>
        {
            string[] volumes = [.. fleet.Running.Select(static replica => replica.Volume)];
            await fleet.StopAsync(fleet.Running);
            await fleet.StartAsync(volumes);
            await fleet.VotersAsync();
        });
        await customers.CheckAsync();
        return customers.Failures;
    }
}
