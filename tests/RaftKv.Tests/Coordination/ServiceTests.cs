using RaftKv.Coordination;

namespace RaftKv.Tests.Coordination;

/// <summary>The registry of services as <see cref="Services"/> promises it.</summary>
public sealed class ServiceTests
{
    [Fact]
    public void An_observer_sees_the_instances_of_a_service_and_each_change() => SimulatedMember.Run(async member =>
    {
        Services services = member.Store.Services;
        await using IAsyncEnumerator<IReadOnlyList<ServiceInstance>> seen = services.ObserveAsync("billing").GetAsyncEnumerator();
        Assert.True(await seen.MoveNextAsync());
        Assert.Empty(seen.Current);

        ServiceRegistration one = await services.RegisterAsync("billing", "a:1"u8.ToArray());
        Assert.True(await seen.MoveNextAsync());
        Assert.Equal(["a:1"], seen.Current.Select(instance => instance.ValueText));
        await using ServiceRegistration two = await services.RegisterAsync("billing", "b:1"u8.ToArray());
        Assert.Equal(["a:1", "b:1"], (await services.ListAsync("billing")).Select(instance => instance.ValueText));
        await one.DisposeAsync();
        await one.DisposeAsync();

        Assert.Equal(["b:1"], (await services.ListAsync("billing")).Select(instance => instance.ValueText));
        Assert.Empty(await services.ListAsync("shipping"));
    });

    [Fact]
    public void An_instance_whose_lease_expired_registers_again() => SimulatedMember.Run(async member =>
    {
        InterposedClient store = new(member.Store);
        ManualTime time = new();
        Services services = new CoordinationServices(store, time).Services;
        await using ServiceRegistration registration = await services.RegisterAsync("billing", "a:1"u8.ToArray());
        long since = Assert.Single(await services.ListAsync("billing")).Since;

        store.Before = call => call == "Grant" ? Interposed.NoLeader(call) : Task.CompletedTask;
        time.Advance(TimeSpan.FromMinutes(1));
        await member.UntilAsync(() => store.Calls.Count(call => call == "Grant") == 2 && time.Waiting > 0, "it tries to come back");
        Assert.Empty(await services.ListAsync("billing"));
        store.Before = static _ => Task.CompletedTask;
        await member.UntilAsync(
            async () =>
            {
                time.Advance(TimeSpan.FromSeconds(1));
                return (await services.ListAsync("billing")).Count == 1;
            },
            "it is back");

        Assert.True((await services.ListAsync("billing"))[0].Since > since);
    });

    [Fact]
    public async Task A_registration_ends_with_its_store()
    {
        OneMember member = await OneMember.OpenAsync();
        ServiceRegistration registration = await member.Store.Services.RegisterAsync("billing", default);

        await member.DisposeAsync();
        await registration.DisposeAsync();

        Assert.Equal(RaftKvError.Stopped,
            (await Assert.ThrowsAsync<RaftKvException>(() => member.Store.Services.RegisterAsync("billing", default).AsTask())).Error);
    }
}
