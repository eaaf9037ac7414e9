using RaftKv.Tests.Support;

namespace RaftKv.Tests.Admission;

/// <summary>Source: docs/internals/admission.md. A client's writes that get no response must not block its later writes.</summary>
public sealed class LostWriteTests
{
    // etcd drops all writes until its election. A frozen endpoint drops its share until the first of them times out.
    [Long]
    [Theory]
    [InlineData(1, 1.2, 100, 0.001)]
    [InlineData(1, 1.2, 10_000, 0.001)]
    [InlineData(1, 1.2, 1000, 0.1)]
    [InlineData(3, 4, 100, 0.001)]
    [InlineData(3, 4, 10_000, 0.001)]
    [InlineData(8, 12, 10_000, 0.275)]
    public void Only_the_dropped_writes_fail(int dropsOneIn, double seconds, int valueBytes, double roundTripSeconds)
    {
        AdmissionWorld world = new() { ClientRoundTripSeconds = roundTripSeconds };
        (int requests, int dropped) = (0, 0);
        world.DropsClientRequest = () => world.Seconds > 1 && world.Seconds < 1 + seconds && requests++ % dropsOneIn == 0 && ++dropped > 0;

        world.Repeat(100, until: Math.Max(7, seconds + 3), number => world.Track(world.Client.PutAsync($"{number}", new byte[valueBytes])));
        world.Run();

        Assert.Equal(dropped, world.Calls.Count(static call => !call.HasSucceeded));
        Assert.InRange(world.Calls.Where(static call => call.HasSucceeded).Max(static call => call.Seconds), 0, 2);
    }

    [Fact]
    public void A_server_that_stays_silent_gets_few_probes()
    {
        AdmissionWorld world = new();
        List<double> sentAt = [];
        world.DropsClientRequest = () =>
        {
            sentAt.Add(world.Seconds);
            return true;
        };

        for (int number = 0; number < 100; number++)
            world.Track(world.Client.PutAsync($"{number}", ""));
        world.Run();

        Assert.InRange(sentAt.Count(static seconds => seconds > 0.1), 1, 12);
    }
}
