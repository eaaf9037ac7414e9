using System.Net.Sockets;
using RaftKv.Raft;
using RaftKv.Storage.Disk;

namespace RaftKv.Node.Tests.Support;

/// <summary>The state of a <see cref="ListMachine"/> that has two commands before its cluster exists.</summary>
internal sealed class ExistingList : ICommandResults
{
    public static LogPosition Place(IStorageDirectory directory, LogPosition position)
    {
        ListMachine machine = new(directory);
        machine.Apply([new Command(position, new byte[] { 1 }), new Command(position, new byte[] { 2 })], new ExistingList());
        machine.Checkpoint();
        return position;
    }

    /// <summary>Prepares a member's directory, and starts the member.</summary>
    public static Task StartAsync(TestCluster cluster, long member, Func<IStorageDirectory, LogPosition> placeState)
    {
        using (Socket unused = Loopback.Bind(0))
            ClusterRecovery.Found(cluster.Options(member, unused), placeState);
        return cluster.StartAsync(member);
    }

    /// <summary>Waits until a member has applied a command, and returns the first byte of each command that it has.</summary>
    public static async Task<byte[]> ReadThroughAsync(TestCluster cluster, long member, byte last)
    {
        byte[] Read() => [.. cluster.Machine(member).Commands.Select(static command => command[0])];
        await Until.True(() => cluster[member].Status.IsReady && Read().Contains(last), $"member {member} has command {last}");
        return Read();
    }

    public bool IsAwaited(int index) => false;

    public void Set(int index, ReadOnlyMemory<byte> result)
    {
    }
}
