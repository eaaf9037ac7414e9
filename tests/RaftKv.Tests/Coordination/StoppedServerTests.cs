using RaftKv.Coordination;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Coordination;

/// <summary>The same error code comes from a stopped server, which a client outlives, and from a closed client.</summary>
public sealed class StoppedServerTests
{
    [Theory]
    [InlineData(RaftKvError.Stopped, true, false)]
    [InlineData(RaftKvError.Stopped, false, true)]
    [InlineData(RaftKvError.LeaseNotFound, false, true)]
    [InlineData(RaftKvError.NoLeader, false, false)]
    public void Only_a_missing_lease_or_a_closed_client_loses_a_lock_at_once(RaftKvError error, bool isServerFailure, bool isLost) =>
        SimulatedMember.Run(async member =>
        {
            RaftKvException failure = new("Not now.", WriteOutcome.NotApplied) { Error = error, IsServerFailure = isServerFailure };
            InterposedClient client = new(member.Store) { Before = call => call == "KeepAlive" ? Task.FromException(failure) : Task.CompletedTask };
            await using LockHandle held = await client.Locks.AcquireAsync("lock");

            await member.UntilAsync(() => client.Calls.Contains("KeepAlive"), "a renewal has failed");

            Assert.Equal(isLost, held.Lost.IsCancellationRequested);
        });
}
