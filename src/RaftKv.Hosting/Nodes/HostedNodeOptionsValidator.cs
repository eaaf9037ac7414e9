using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using RaftKv.Hosting.Setup;

namespace RaftKv.Hosting.Nodes;

/// <summary>Checks the node's options when the application starts.</summary>
/// <param name="environment">The application's environment.</param>
/// <param name="stores">The options of the application's stores.</param>
internal sealed class HostedNodeOptionsValidator(IHostEnvironment? environment, IEnumerable<RaftKvOptions> stores)
    : IValidateOptions<HostedNodeOptions>
{
    public ValidateOptionsResult Validate(string? name, HostedNodeOptions options)
    {
        RaftKvOptions sharedOptions = NodeOptionsConverter.ToSharedOptions(options);
        string[] errors =
        [
            .. RaftKvOptionsValidator.CreateConverter(sharedOptions, environment).FindErrors(
                convertedOptions => NodeOptionsConverter.ToNodeOptions(options, convertedOptions).FindMistakes(), OptionsReader.NodeOptionNames),
            // Connections and metrics are told apart by the cluster's name.
            .. stores.Where(store => (store.ClusterId ?? new KeyValueStoreOptions().ClusterId) == sharedOptions.ClusterId).Select(store =>
                $"{sharedOptions.SectionPath}:ClusterId and {store.SectionPath}:ClusterId are both '{sharedOptions.ClusterId}', but the node and the "
                + "store are separate clusters. Give them different names."),
        ];
        return errors is [] ? ValidateOptionsResult.Success : ValidateOptionsResult.Fail(errors);
    }
}
