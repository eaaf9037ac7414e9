using RaftKv.Raft;

namespace RaftKv.Tests.Support;

/// <summary>
/// Runs a property over consecutive seeds and names the seed that failed. <see cref="Seeds.QuickRounds"/> decides how many.
/// <c>RAFTKV_SEED</c> runs one seed alone.
/// </summary>
internal static class Rounds
{
    public static void Run(int rounds, Action<SplittableRandom> property) =>
        RunAsync(rounds, random =>
        {
            property(random);
            return Task.CompletedTask;
        }).GetAwaiter().GetResult();

    public static async Task RunAsync(int rounds, Func<SplittableRandom, Task> property)
    {
        bool one = ulong.TryParse(Environment.GetEnvironmentVariable("RAFTKV_SEED"), out ulong only);
        ulong first = one ? only : Seeds.First;
        ulong last = one ? only : first - 1 + (ulong)Seeds.QuickRounds(rounds);
        for (ulong seed = first; seed <= last; seed++)
        {
            try
            {
                await property(new SplittableRandom(seed));
            }
            catch (Exception failure)
            {
                throw new InvalidOperationException(
                    $"Failed with seed {seed}; run it alone with RAFTKV_SEED={seed}. {failure.Message}", failure);
            }
        }
    }
}
