using RaftKv.Tests.Support;

namespace RaftKv.Tests.Boundary;

/// <summary>The application's copy of <see cref="KeyValueStore.Completion"/> completes on a callback thread, beside the disposal.</summary>
public sealed class CompletionTests
{
    [Long]
    [Fact]
    public async Task Completion_has_ended_when_the_disposal_ends()
    {
        for (int round = 0; round < 50; round++)
        {
            OneMember member = await OneMember.OpenAsync();
            Task completion = member.Store.Completion;

            Assert.True(await EndsFirstAsync(completion, member.Store));
        }

        static async Task<bool> EndsFirstAsync(Task completion, KeyValueStore store)
        {
            await store.DisposeAsync().InPlace();
            return completion.IsCompleted;
        }
    }
}
