namespace RaftKv.Storage.Tests.Mvcc;

/// <summary>The workload of a <see cref="CrashRun"/>, and how many crash states it checks.</summary>
/// <param name="Steps">Batches.</param>
/// <param name="Keys">Different keys.</param>
/// <param name="ValueBytesMax">Longest common value; one in twenty is up to twenty times as long.</param>
/// <param name="StatesMax">The most states visited at one moment.</param>
/// <param name="Empties">Whether the run ends by deleting nearly everything, compacting and shrinking.</param>
/// <param name="Fills">Whether the disk is temporarily full, so that deletions and compaction must use the reserve.</param>
internal sealed record CrashRunShape(int Steps, int Keys, int ValueBytesMax, int StatesMax, bool Empties = false, bool Fills = false);
