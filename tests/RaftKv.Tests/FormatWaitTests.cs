using RaftKv.Testing.Backups;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;

namespace RaftKv.Tests;

/// <summary>Calls that need a format which a new cluster is about to activate.</summary>
public sealed class FormatWaitTests
{
    [Long]
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_new_member_grants_a_lease_although_it_stalls_at_any_step_before_its_format_is_active(bool isOnlyDisk)
    {
        bool wasActive = false;
        for (int steps = 0; !wasActive; steps++)
        {
            Assert.InRange(steps, 0, 1000);
            SimulatedCluster cluster = new(new SimulatedClusterOptions
            {
                Seed = 1,
                Members = 1,
                Formats = SimulatedBuildCatalog.SupportedFormatsOf(SimulatedBuildCatalog.LastBuild, 1, SimulatedBuildCatalog.KeyValueFormatMax),
                OpenMachine = static (_, directory) =>
                    new KeyValueStateMachine(directory, ExpectedStateLedger.StoreOptions, wakesWatchesInline: true),
            });
            SimulatedNode node = cluster.Nodes[0];
            cluster.RunUntil(() => node.IsWorking);
            KeyValueStore store = KeyValueStore.Over(node.Requests!, (KeyValueStateMachine)node.Machine!, new KeyValueStoreOptions());
            Task granted = store.Leases.GrantAsync(TimeSpan.FromHours(1)).AsTask();
            for (int step = 0; step < steps; step++)
                cluster.Step();
            wasActive = node.Requests!.Status.ActiveFormat == node.ProcessSupportedFormats.Max;

            node.Conditions.DiskHangs = isOnlyDisk;
            if (!isOnlyDisk)
                node.Pause();
            cluster.Run(2_000_000);
            node.EndHang();
            node.Resume();
            cluster.RunUntil(() => granted.IsCompleted);

            Assert.Equal((steps, null), (steps, granted.Exception?.Message));
            node.Crash();
            _ = store.DisposeAsync().AsTask();
        }
    }
}
