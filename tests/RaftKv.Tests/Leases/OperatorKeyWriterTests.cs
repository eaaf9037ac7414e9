using RaftKv.Operations;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Leases;

/// <summary>An operator's put or import, while the application writes the same key between two of its steps.</summary>
public sealed class OperatorKeyWriterTests
{
    private static readonly PutOptions Hour = new() { TimeToLive = TimeSpan.FromHours(1) };
    private static readonly KeyValueDto Pair = KeyValueDto.Of("k"u8.ToArray(), "operator"u8.ToArray());

    [Theory]
    [InlineData(false, "application")]
    [InlineData(true, "operator")]
    public async Task An_import_treats_a_key_that_appears_after_its_comparison_like_any_stored_key(bool overwrites, string value)
    {
        await using OneMember member = await OneMember.OpenAsync();
        OperatorKeyWriter writer = InterruptAt(2, member.Store, () => member.Store.PutAsync("k", "application", Hour).AsTask());

        OperatorResponse response = await writer.RunAsync(new(OperatorRequest.Import) { Pairs = [Pair], Force = overwrites }, default);

        Assert.Equal([ImportedKeyState.Different | ImportedKeyState.Expiring], response.KeyStates!);
        Assert.Equal((value, true), await ReadAsync(member.Store));
    }

    [Fact]
    public async Task An_import_keeps_an_expiry_that_a_key_gets_after_its_comparison()
    {
        await using OneMember member = await OneMember.OpenAsync();
        await member.Store.PutAsync("k", "permanent");
        OperatorKeyWriter writer = InterruptAt(3, member.Store, () => member.Store.PutAsync("k", "application", Hour).AsTask());

        await writer.RunAsync(new(OperatorRequest.Import) { Pairs = [Pair], Force = true }, default);

        Assert.Equal(("operator", true), await ReadAsync(member.Store));
    }

    [Fact]
    public async Task A_put_creates_a_key_that_expires_between_its_steps()
    {
        await using OneMember member = await OneMember.OpenAsync();
        await member.Store.PutAsync("k", "application", Hour);
        OperatorKeyWriter writer = InterruptAt(2, member.Store, () => member.Store.DeleteAsync("k").AsTask());

        await writer.RunAsync(new(OperatorRequest.PutWithOptions) { Key = Pair.Key, Value = Pair.Value }, default);

        Assert.Equal(("operator", false), await ReadAsync(member.Store));
    }

    private static OperatorKeyWriter InterruptAt(int callNumber, IKeyValueStore store, Func<Task> write)
    {
        int callCount = 0;
        return new OperatorKeyWriter(new Interposed(store) { Before = _ => ++callCount == callNumber ? write() : Task.CompletedTask });
    }

    private static async Task<(string Value, bool Expires)> ReadAsync(IKeyValueStore store) =>
        await store.GetAsync("k") is { } pair ? (pair.ValueText, pair.Lease != 0) : default;
}
