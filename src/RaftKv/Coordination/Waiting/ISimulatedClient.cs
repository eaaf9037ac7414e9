namespace RaftKv.Coordination;

/// <summary>A remote client in a simulation. Coordination over it uses the simulation's thread, clock and random numbers.</summary>
internal interface ISimulatedClient
{
    TimeProvider Time { get; }
}
