using RaftKv.Testing.Backups;

namespace RaftKv.Node.Tests.World;

/// <summary>Source: <see cref="MachineBackupWorkload"/>.</summary>
public sealed class MachineBackupSimulationTests
{
    [Fact]
    public void A_backup_under_faults_has_all_acknowledged_commands_and_starts_a_new_cluster()
    {
        for (ulong seed = Seeds.First; seed < Seeds.First + (ulong)Seeds.QuickRounds(20); seed++)
        {
            string? failure = MachineBackupWorkload.Simulation.Run(seed).Failure;
            Assert.True(failure is null, $"Seed {seed}: {failure}");
        }
    }
}
