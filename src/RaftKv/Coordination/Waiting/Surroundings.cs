using System.Buffers.Binary;
using System.Security.Cryptography;
using RaftKv.Node;

namespace RaftKv.Coordination;

/// <summary>What comes from outside: those of a member inside this process are virtual in a simulation.</summary>
internal static class Surroundings
{
    /// <summary>The clock that holds are counted by, which goes on while the machine sleeps.</summary>
    public static TimeProvider TimeOf(IKeyValueStore store) =>
        store is KeyValueStore member ? member.Time : (store as ISimulatedClient)?.Time ?? ContinuousClock.Instance;

    /// <summary>The application's clock by which the store ends leases, if it was given one.</summary>
    public static TimeProvider? GivenLeaseTimeOf(IKeyValueStore store) => (store as KeyValueStore)?.GivenLeaseTime;

    /// <summary>Whether all runs on one thread, as in a simulation: then everybody goes on there, also callers.</summary>
    public static bool HaveOneThread(IKeyValueStore store) => store is KeyValueStore { HasOneThread: true } or ISimulatedClient;

    /// <summary>Draws a number that nobody else has drawn or will.</summary>
    public static long Draw(IKeyValueStore store) => store switch
    {
        KeyValueStore member => member.DrawNumber(),
        ISimulatedClient client => client.DrawNumber(),
        _ => BinaryPrimitives.ReadInt64LittleEndian(RandomNumberGenerator.GetBytes(sizeof(long))),
    };
}
