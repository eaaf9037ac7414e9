using RaftKv.Node;

namespace RaftKv.Hosting.Tests.Spellings;

/// <summary>
/// Source: <see cref="OptionsPropertyTable{T}.CopyMatchingOptionsTo"/>, which skips an option whose name or type differs in the lower layer. The
/// option would then have no effect. If a test fails, make the two declarations match, or convert the option by hand and list it here.
/// </summary>
public sealed class OptionsCopyTests
{
    // StoreOptionsConverter parses these from the types that configuration can bind.
    private static readonly string[] Parsed = ["NodeId", "Members", "Listen", "AlsoListen", "JoinThrough", "Address"];

    private static readonly string[] UsedByHost = ["CertificateFile", "CertificateKeyFile", "TrustedRootsFile", "KeepsTrying", "InMemory"];

    [Fact]
    public void A_store_gets_every_hosted_option() => AssertSkipped<RaftKvOptions, KeyValueStoreOptions>(
        notCopied: [.. Parsed, .. UsedByHost, "SuspendBackgroundWork"], notFilled: [.. Parsed, "LoggerFactory"]);

    [Fact]
    public void The_node_of_a_store_gets_every_option_of_a_member() => AssertSkipped<KeyValueStoreOptions, RaftNodeOptions>(
        notCopied: DeclaredBy<StoreOptionsBase>(), notFilled: DeclaredBy<NodeOptionsBase>());

    [Fact]
    public void A_hosted_node_shares_every_option_of_a_member_with_a_store() => AssertSkipped<HostedNodeOptions, RaftKvOptions>(
        notCopied: DeclaredBy<NodeOptionsBase>(), notFilled: [.. DeclaredBy<StoreOptionsBase>(), "SuspendBackgroundWork"]);

    [Fact]
    public void A_node_gets_every_hosted_option() => AssertSkipped<HostedNodeOptions, RaftNodeOptions>(
        notCopied: [.. Parsed, .. UsedByHost], notFilled: [.. Parsed, "LoggerFactory"]);

    // The options of these base classes belong to one kind of member, so the other kind's class must not declare them again.
    private static string[] DeclaredBy<TBase>()
        where TBase : class =>
        [.. OptionsPropertyTable<TBase>.Descriptors.Where(option => option.Property.DeclaringType == typeof(TBase)).Select(option => option.Name)];

    private static void AssertSkipped<TUpper, TLower>(string[] notCopied, string[] notFilled)
        where TUpper : class
        where TLower : class
    {
        string[] copied = [.. OptionsPropertyTable<TUpper>.MatchOptionsOf<TLower>().Select(pair => pair.Source.Name)];

        Assert.Equal(notCopied.Order(), OptionsPropertyTable<TUpper>.Descriptors.Select(option => option.Name).Except(copied).Order());
        Assert.Equal(notFilled.Order(), OptionsPropertyTable<TLower>.Descriptors.Select(option => option.Name).Except(copied).Order());
    }
}
